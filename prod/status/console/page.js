
let token = tabStorage?.getItem("console token") ?? "";

// Locked is the error of a part that the process gives only to an administrator.
class Locked extends Error {}

// fetchPart asks the process that served the page for a part of it.
async function fetchPart(path, fields, signal) {
  const headers = token ? { Authorization: "Bearer " + token } : {};
  const connectionLost = () => { throw new Error("the connection to the process failed"); };
  const response = await fetch(path + "?" + new URLSearchParams(fields), { headers, signal }).catch(connectionLost);
  const text = await response.text().catch(connectionLost);
  if (response.headers.has("WWW-Authenticate")) throw new Locked(text);
  if (!response.ok) throw new Error(text);
  const holder = document.createElement("template");
  holder.innerHTML = text;
  return { content: holder.content, age: 1000 * response.headers.get("Age") };
}

const cluster = new View({
  age: byId("status-age"),
  load: signal => fetchPart("status", {}, signal),
  show({ content }) {
    for (const section of [...content.children]) {
      byId(section.id).className = section.className;
      update(byId(section.id), ...section.childNodes);
    }
    showState("");
  },
  fail(problem) {
    if (problem instanceof Locked) return askForToken(problem.message);
    byId("health").className = "no-answer";
    // A process that works may wait longer for its metastore than the page does.
    updateText(document.querySelector("#health h1").lastChild, problem instanceof NoAnswer ?
      "The status is overdue: this process, its metastore or a bucket is slow or stuck" : "This process does not answer");
    showState("silent");
  },
});

function showState(state) {
  document.body.className = state;
  document.title = state === "locked" ? "Nova" : document.querySelector("#health h1").textContent + " · Nova";
}

// askForToken hides all else. It takes no token that would cross a network in plain text.
function askForToken(why) {
  showState("locked");
  byId("token").disabled = !isSecureContext;
  update(byId("refusal"), isSecureContext ? why :
    "The console needs a token, which this address would get in plain text. Open it at localhost, through ssh -L or kubectl port-forward, or behind a proxy with TLS.");
}

// partView is the view of a part that fills one element. After a failure it keeps its last answer, if it has one.
function partView(id, path, fields, pace) {
  return new View({
    age: byId(id + "-age"),
    ...pace,
    load: signal => fetchPart(path, fields(), signal),
    show({ content }) {
      update(byId(id), content);
      drawLives();
    },
    fail(problem) {
      if (!byId(id).childElementCount) update(byId(id), `There is no answer: ${problem.message}. Trying again…`);
    },
  });
}

const streams = partView("list", "streams", () => ({ begin: byId("begin").value }));
const basins = partView("basins", "basins", () => ({}));
// An answer costs requests to the buckets, and may scan whole queues, so this view waits longer, and a forgotten tab seldom asks.
const why = partView("answer", "why", () => ({ what: question() }), { every: 15_000, slowsTo: 600_000 });

// question is what follows the # of the page's address. So an answer can be sent on.
function question() {
  const text = location.hash.slice(1);
  try { return decodeURIComponent(text); } catch { return text; } // It was typed with a bare %.
}

function showQuestion() {
  document.forms[0].what.value = question();
  // The link that was followed may be part of the old answer.
  if (byId("answer").contains(document.activeElement)) byId("answer").focus({ preventScroll: true });
  why.stop();
  byId("answer").replaceChildren(question() && "Looking…");
  if (question()) why.refresh();
}

// drawLives draws the lives of objects, and the line of now. What is right of it is to come.
function drawLives() {
  const colors = readColors();
  for (const canvas of document.querySelectorAll("canvas[data-life]")) {
    const life = JSON.parse(canvas.dataset.life), now = +canvas.dataset.now, begin = life.lives[0].from;
    const ends = [now, ...life.lives.map(l => l.to), ...life.watchers.map(w => w.to)];
    const end = Math.max(...ends) + (Math.max(...ends) - begin) * .08 + 1000;
    const width = canvas.parentElement.clientWidth, c = prepareCanvas(canvas, width, 58);
    const place = at => (at - begin) / (end - begin) * width;
    c.save(); c.scale(1, 2); drawLife(c, colors, life, 0, place, end); c.restore();
    c.globalAlpha = .55; c.fillStyle = colors.panel; c.fillRect(place(now), 0, width, 40); c.globalAlpha = 1;
    c.fillStyle = colors.ink; c.fillRect(Math.min(place(now), width - 1), 0, 1, 42);
    c.fillStyle = colors.soft; c.font = "12px system-ui, sans-serif"; c.textBaseline = "bottom";
    const label = (text, at) => { const w = c.measureText(text).width; c.fillText(text, Math.max(0, Math.min(width - w, place(at) - w / 2)), 57); return w; };
    label("now", now);
    if (place(now) > 70) label("written", begin);
    const goes = life.lives[0].to;
    if (goes > 0 && Math.abs(place(goes) - place(now)) > 40) label("goes", goes);
  }
}

document.forms[0].addEventListener("submit", event => {
  event.preventDefault();
  const what = event.target.what.value;
  if (what === question()) showQuestion(); else location.hash = encodeURIComponent(what);
});
byId("token").form.addEventListener("submit", event => {
  event.preventDefault();
  token = byId("token").value.trim().replace(/^Bearer /, "");
  tabStorage?.setItem("console token", token);
  event.target.reset();
  showAll();
});
byId("begin").addEventListener("input", () => streams.refresh());
addEventListener("hashchange", () => { showQuestion(); byId("ask").scrollIntoView({ block: "nearest" }); });
addEventListener("resize", drawLives);
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", drawLives);

function showAll() {
  for (const view of [cluster, streams, basins]) view.refresh();
  showQuestion();
}
showAll();
