
const byId = id => document.getElementById(id);
const lookEvery = 5000; // milliseconds

// tabStorage keeps the token across reloads of this tab. It is null if the browser forbids that.
const tabStorage = (() => { try { return sessionStorage; } catch { return null; } })();
let token = tabStorage?.getItem("console token") ?? "";

// Locked is the error of a part that the process gives only to an administrator.
class Locked extends Error {}

// fetchPart asks the process that served the page for a part of it.
async function fetchPart(path, fields) {
  const headers = token ? { Authorization: "Bearer " + token } : {};
  const response = await fetch(path + "?" + new URLSearchParams(fields), { headers, signal: AbortSignal.timeout(40000) });
  const text = await response.text();
  if (response.headers.has("WWW-Authenticate")) throw new Locked(text);
  if (!response.ok) throw new Error(text);
  const holder = document.createElement("template");
  holder.innerHTML = text;
  return holder.content;
}

// showStatus puts new sections in the place of old ones, and leaves alone what is as it was.
async function showStatus() {
  try {
    for (const section of [...(await fetchPart("status", {})).children]) {
      const old = byId(section.id);
      if (!old.isEqualNode(section)) old.replaceWith(section);
    }
    document.body.className = "";
  } catch (problem) {
    if (problem instanceof Locked) return askForToken(problem.message);
    document.body.className = "silent";
    const health = byId("health");
    health.className = "no-answer";
    health.querySelector("h1").lastChild.textContent = "This process does not answer";
  }
  document.title = byId("health").querySelector("h1").textContent + " · Nova";
}

// askForToken hides all else. It takes no token that would cross a network in plain text.
function askForToken(why) {
  document.body.className = "locked";
  document.title = "Nova";
  byId("token").disabled = !isSecureContext;
  byId("refusal").textContent = isSecureContext ? why :
    "The console needs a token, which this address would get in plain text. Open it at localhost, through ssh -L or kubectl port-forward, or behind a proxy with TLS.";
}

async function showStreams() {
  const begin = byId("begin").value;
  try {
    const list = await fetchPart("streams", { begin });
    if (begin === byId("begin").value) byId("list").replaceChildren(list);
  } catch { /* showStatus says that the process does not answer */ }
}

async function showBasins() {
  try {
    byId("basins").replaceChildren(await fetchPart("basins", {}));
  } catch { /* showStatus says that the process does not answer */ }
}

// showWhy explains what stands behind the # of the page's address. So an answer can be sent on.
async function showWhy() {
  const what = decodeURIComponent(location.hash.slice(1)), answer = byId("answer");
  document.forms[0].what.value = what;
  if (!what) return answer.replaceChildren();
  answer.ariaBusy = "true";
  let said;
  try { said = await fetchPart("why", { what }); } catch (problem) { said = "There is no answer: " + problem.message; }
  if (what !== decodeURIComponent(location.hash.slice(1))) return; // another question has come since
  answer.ariaBusy = "false";
  answer.replaceChildren(said);
  drawLives();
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
  const hash = "#" + encodeURIComponent(event.target.what.value.trim());
  if (location.hash === hash) showWhy(); else location.hash = hash;
});
byId("token").form.addEventListener("submit", event => {
  event.preventDefault();
  token = byId("token").value.trim().replace(/^Bearer /, "");
  tabStorage?.setItem("console token", token);
  event.target.reset();
  showAll();
  showWhy();
});
byId("begin").addEventListener("input", showStreams);
addEventListener("hashchange", () => { showWhy(); byId("ask").scrollIntoView({ block: "nearest" }); });
addEventListener("resize", drawLives);
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", drawLives);

const showAll = () => Promise.all([showStatus(), showStreams(), showBasins()]);

async function watch() {
  for (;;) {
    if (!document.hidden) await showAll();
    await new Promise(done => setTimeout(done, lookEvery));
  }
}
showWhy();
watch();
