const data = JSON.parse(document.getElementById("data").textContent);
const byId = id => document.getElementById(id);
const element = (tag, cls, text) => { const e = document.createElement(tag); if (cls) e.className = cls; if (text !== undefined) e.textContent = text; return e; };
// shortKey writes the numbers of keys in decimal, as stories do. Those with 8 or 16 digits are hexadecimal.
const shortKey = s => (s || "").replace(/([\/~@-])(?:(00[0-9a-f]{14}|00[0-9a-f]{6})|(0\d{18}|0\d{3}))\b/g, (_, before, hex, padded) => before + BigInt(hex ? "0x" + hex : padded));
const eventCount = data.events.length;
for (const k of ["events", "lanes", "objects", "laws", "facts", "story", "omitted"]) data[k] = data[k] || [];

// The top of the page: verdict, facts, story, laws and legend.
document.querySelector("h1").textContent = data.title;
const verdict = byId("verdict");
if (data.breach) {
  verdict.className = "broken";
  verdict.append(element("b", "", "The run violates " + data.breach.law + ": "), shortKey(data.breach.what));
} else {
  verdict.className = "holds";
  verdict.append(element("b", "", "Every invariant holds."));
}
for (const f of data.facts) byId("facts").append(element("dt", "", f.name), element("dd", "", f.text));
if (data.omitted.length) byId("facts").append(element("dt", "", "not shown"), element("dd", "", data.omitted.join("\n")));
byId("story").querySelector("pre").textContent = [...data.story, ...(data.job ? ["", ...data.job] : [])].join("\n");
byId("story").hidden = !data.story.length;
byId("story").open = data.story.length > 0;
for (const l of data.laws) {
  const s = element("span", "law" + (l.broken ? " broken" : l.evaluated ? "" : " unseen"), l.name + (l.broken ? ": violated" : ": " + l.evaluated.toLocaleString("en")));
  s.title = "evaluated " + l.evaluated + " times";
  byId("laws").querySelector("div").append(s);
}
for (const [cls, color, name] of [["", "read", "read"], ["", "write", "write that took effect"], ["", "miss", "write that did not"], ["thin", "soft", "reply"], ["dot", "ask", "request"], ["diamond", "fault", "fault or cut"],
  ["", "life", "object exists"], ["", "ref", "a ref names it"], ["", "watch", "a marker or intent watches it"], ...(data.objects.some(o => o.suspect) ? [["", "bare", "nothing does"]] : [])]) {
  const s = element("span"), i = element("i", cls);
  i.style.background = "var(--" + color + ")";
  s.append(i, name);
  byId("legend").append(s);
}

let colors = {};

// A position on the axis is the index of an event or, with byTime, its time. The charts show the
// positions of range. picked is the index of the chosen event; matching holds the events that the
// filter accepts, or is null without a filter.
const left = 200, laneHeight = 30, rowHeight = 18, axisHeight = 20;
let byTime = false, range = { from: 0, to: eventCount }, picked = -1, filter = "", showReplies = true, matching = null;
const position = i => byTime ? (i >= eventCount ? data.events[eventCount - 1].at + 1 : data.events[Math.max(0, i)].at) : i;
const fullRange = () => byTime ? [data.events[0].at, data.events[eventCount - 1].at + 1] : [0, eventCount];
const lanesCanvas = byId("lanes"), objectsCanvas = byId("objects");
let width = 800;
const toPixel = v => left + (v - range.from) / (range.to - range.from) * (width - left - 10);
const toPosition = px => range.from + (px - left) / (width - left - 10) * (range.to - range.from);

// lineOf returns the line of the log at an event. Some events, such as requests, have none of their own.
function lineOf(i) {
  for (i = Math.min(eventCount - 1, i); i >= 0; i--) if (data.events[i].n) return data.events[i].n;
  return 0;
}

// A filter that is an object's whole key means that object alone: slot 1, and not slots 10 to 19.
let filterKey = null;
const hasFilter = text => filterKey ? (text || "").includes(filterKey) : (text || "").includes(filter) || shortKey(text).includes(filter);
const matches = e => [e.key, e.proc, e.what, e.text, ...(e.changes || [])].some(hasFilter);
function applyFilter() {
  filter = byId("filter").value.trim();
  filterKey = data.objects.find(o => shortKey(o.key) === filter)?.key;
  matching = filter ? new Set(data.events.flatMap((e, i) => matches(e) ? [i] : [])) : null;
  byId("events").replaceChildren();
  listMoreEvents();
  draw();
}
const isInView = o => o.lives.some(l => position(l.from) <= range.to && (l.to < 0 || position(l.to) >= range.from));
const filteredObjects = () => data.objects.filter(o => filter ? hasFilter(o.key) || (o.watchers || []).some(w => w.row.includes(filter)) : o.named || isInView(o));

function chartOf(canvas, height) {
  width = canvas.parentElement.clientWidth;
  return prepareCanvas(canvas, width, height);
}
function drawAxis(c, height) {
  const span = range.to - range.from, step = [1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000, 10000, 20000, 50000, 100000].find(s => s * (width - left) / span > 80) || span;
  c.font = "11px system-ui, sans-serif"; c.textBaseline = "middle";
  for (let v = Math.ceil(range.from / step) * step; v <= range.to; v += step) {
    const px = toPixel(v);
    c.strokeStyle = colors.line; c.beginPath(); c.moveTo(px, axisHeight - 4); c.lineTo(px, height); c.stroke();
    c.fillStyle = colors.soft; c.textAlign = px < left + 35 ? "left" : px > width - 35 ? "right" : "center";
    c.fillText(byTime ? v + " ms" : "line " + lineOf(Math.round(v)), px, 9);
  }
  if (data.breach) {
    const px = toPixel(position(data.breach.event));
    c.strokeStyle = colors.fault; c.lineWidth = 1.5; c.setLineDash([4, 3]); c.beginPath(); c.moveTo(px, axisHeight - 6); c.lineTo(px, height); c.stroke(); c.setLineDash([]); c.lineWidth = 1;
  }
  if (picked >= 0) {
    const px = toPixel(position(picked));
    c.strokeStyle = colors.pick; c.beginPath(); c.moveTo(px, axisHeight - 6); c.lineTo(px, height); c.stroke();
  }
}
const clipRight = c => { c.save(); c.beginPath(); c.rect(left, 0, width - left, 1e5); c.clip(); };
const laneMiddle = i => axisHeight + i * laneHeight + laneHeight / 2;

function drawLanes() {
  const height = axisHeight + data.lanes.length * laneHeight + 4, c = chartOf(lanesCanvas, height);
  data.lanes.forEach((l, i) => {
    if (i % 2) { c.fillStyle = colors.band; c.fillRect(0, axisHeight + i * laneHeight, width, laneHeight); }
    c.fillStyle = colors[l.role] || colors.soft; c.textAlign = "left"; c.textBaseline = "middle"; c.font = "600 12px system-ui, sans-serif";
    c.fillText(l.name, 14, laneMiddle(i));
  });
  clipRight(c);
  drawAxis(c, height);
  data.lanes.forEach((l, i) => {
    let labelEnd = 0;
    for (const f of l.lives || []) {
      const a = toPixel(position(f.from)), b = f.to < 0 ? toPixel(range.to) : toPixel(position(f.to));
      if (b < left || a > width) continue;
      c.globalAlpha = .28; c.fillStyle = colors[l.role] || colors.soft; c.fillRect(a, laneMiddle(i) - 3, Math.max(2, b - a), 6); c.globalAlpha = 1;
      if (b - a > 70 && Math.max(a, left) >= labelEnd) { labelEnd = Math.max(a, left) + 80; c.fillStyle = colors.soft; c.font = "10px system-ui, sans-serif"; c.textAlign = "left"; c.fillText(f.name, Math.max(a, left) + 3, laneMiddle(i) - 10); }
      if (f.cut) { const y = laneMiddle(i); c.strokeStyle = colors.fault; c.lineWidth = 2; c.beginPath(); c.moveTo(b - 4, y - 6); c.lineTo(b + 4, y + 6); c.moveTo(b + 4, y - 6); c.lineTo(b - 4, y + 6); c.stroke(); c.lineWidth = 1; }
    }
  });
  const dense = (width - left) / Math.max(1, range.to - range.from);
  for (let i = 0; i < eventCount; i++) {
    const e = data.events[i], px = toPixel(position(i));
    if (px < left - 5 || px > width + 5) continue;
    if (matching && !matching.has(i)) c.globalAlpha = .12;
    drawEvent(c, e, px, laneMiddle(e.lane), Math.max(2, Math.min(7, dense * .7)));
    c.globalAlpha = 1;
  }
  if (picked >= 0) { c.strokeStyle = colors.pick; c.lineWidth = 2; c.beginPath(); c.arc(toPixel(position(picked)), laneMiddle(data.events[picked].lane), 9, 0, 7); c.stroke(); c.lineWidth = 1; }
  c.restore();
}
function eventKind(e) {
  if (["FAULT", "BREACH", "down", "pause", "flaky"].includes(e.what)) return "fault";
  if (["ask", "reply", "note"].includes(e.what)) return e.what;
  if (e.changes) return "write";
  return e.writes ? "miss" : e.op ? "read" : "other";
}
function drawEvent(c, e, px, y, w) {
  switch (eventKind(e)) {
    case "fault": c.fillStyle = colors.fault; c.save(); c.translate(px, y); c.rotate(Math.PI / 4); c.fillRect(-5, -5, 10, 10); c.restore(); break;
    case "ask": c.fillStyle = colors.ask; c.beginPath(); c.arc(px, y, 3.5, 0, 7); c.fill(); break;
    case "reply": if (showReplies) { c.fillStyle = colors.soft; c.fillRect(px - .5, y + 4, 1.2, 7); } break;
    case "write": c.fillStyle = colors.write; c.fillRect(px - w / 2, y - 10, w, 14); break;
    case "miss": c.fillStyle = colors.miss; c.fillRect(px - w / 2, y - 10, w, 14); break;
    case "read": c.fillStyle = colors.read; c.fillRect(px - w / 2, y - 5, w, 9); break;
    case "note": c.fillStyle = colors.note; c.fillRect(px - .5, y - 8, 1.2, 4); break;
    default: c.fillStyle = colors.soft; c.beginPath(); c.arc(px, y, 1.6, 0, 7); c.fill();
  }
}
function drawObjects() {
  const os = filteredObjects(), height = axisHeight + Math.max(1, os.length) * rowHeight + 6, c = chartOf(objectsCanvas, height);
  os.forEach((o, i) => {
    const y = axisHeight + i * rowHeight;
    if (i % 2) { c.fillStyle = colors.band; c.fillRect(0, y, width, rowHeight); }
  });
  clipRight(c);
  drawAxis(c, height);
  const withoutRed = { ...colors, bare: colors.life };
  os.forEach((o, i) => drawLife(c, o.suspect ? colors : withoutRed, o, axisHeight + i * rowHeight, v => toPixel(position(v)), eventCount));
  c.restore();
  c.textBaseline = "middle"; c.textAlign = "left"; c.font = "10.5px ui-monospace, Menlo, Consolas, monospace";
  os.forEach((o, i) => { c.fillStyle = o.named ? colors.fault : colors.ink; const t = shortKey(o.key); c.fillText(t.length > 29 ? "…" + t.slice(-28) : t, 8, axisHeight + i * rowHeight + rowHeight / 2); });
  if (!os.length) { c.fillStyle = colors.soft; c.fillText(filter ? "no object or watcher has this text in its key" : "no object exists in this part of the run", left + 8, axisHeight + 9); }
}
function draw() {
  colors = readColors();
  drawObjects();
  drawLanes();
  const [lo, hi] = fullRange(), from = Math.round(range.from), to = Math.round(range.to);
  byId("window").textContent = to - from >= hi - lo ? data.window : byTime ? from + " to " + to + " ms" : "lines " + lineOf(from) + " to " + lineOf(to) + " of " + lineOf(eventCount);
}

// Moving and zooming.
function zoom(by, around) { const c = around === undefined ? (range.from + range.to) / 2 : around; setRange(c - (c - range.from) * by, c + (range.to - c) * by); }
function setRange(f, t) {
  const [lo, hi] = fullRange(), span = Math.min(hi - lo, Math.max(byTime ? 2 : 8, t - f));
  f = Math.max(lo, Math.min(f, hi - span));
  range = { from: f, to: f + span };
  draw();
}
function showEnd() { const [lo, hi] = fullRange(); setRange(hi - Math.min(hi - lo, byTime ? (hi - lo) / 8 : 160), hi); }
for (const canvas of [lanesCanvas, objectsCanvas]) {
  let from = null, moved = false;
  canvas.addEventListener("wheel", ev => {
    if (ev.shiftKey || Math.abs(ev.deltaX) > Math.abs(ev.deltaY)) { const d = (ev.deltaX || ev.deltaY) / (width - left) * (range.to - range.from); setRange(range.from + d, range.to + d); }
    else if (canvas === lanesCanvas || ev.ctrlKey) zoom(Math.pow(1.0016, ev.deltaY), toPosition(ev.offsetX));
    else return;
    ev.preventDefault();
  }, { passive: false });
  canvas.addEventListener("pointerdown", ev => { from = { x: ev.clientX, f: range.from, t: range.to }; moved = false; canvas.setPointerCapture(ev.pointerId); });
  canvas.addEventListener("pointermove", ev => {
    if (from) { const d = (from.x - ev.clientX) / (width - left) * (from.t - from.f); if (Math.abs(ev.clientX - from.x) > 3) moved = true; if (moved) setRange(from.f + d, from.t + d); return; }
    showTip(ev, canvas);
  });
  canvas.addEventListener("pointerup", ev => { if (from && !moved) canvas === lanesCanvas ? pickEvent(nearestEvent(ev.offsetX, ev.offsetY)) : pickObject(objectAt(ev.offsetY)); from = null; });
  canvas.addEventListener("pointerleave", () => { byId("tip").style.display = "none"; });
}
function nearestEvent(px, py) {
  const lane = Math.floor((py - axisHeight) / laneHeight);
  let best = -1, far = 14;
  for (let i = 0; i < eventCount; i++) {
    const e = data.events[i];
    if (e.lane !== lane || !showReplies && e.what === "reply") continue;
    const d = Math.abs(toPixel(position(i)) - px) + (matching && !matching.has(i) ? 6 : 0);
    if (d < far) { best = i; far = d; }
  }
  return best;
}
const objectAt = py => filteredObjects()[Math.floor((py - axisHeight) / rowHeight)];
const describe = e => e.at + " ms  " + e.proc + "  " + e.what + "  " + shortKey(e.text);
function showTip(ev, canvas) {
  const t = byId("tip");
  const e = canvas === lanesCanvas && data.events[nearestEvent(ev.offsetX, ev.offsetY)], o = canvas === objectsCanvas && objectAt(ev.offsetY);
  let text = "";
  if (e) text = describe(e);
  if (o) {
    const v = toPosition(ev.offsetX), now = (o.watchers || []).filter(w => position(w.from) <= v && (w.to < 0 || position(w.to) > v));
    text = shortKey(o.key) + "\u2003" + now.map(w => w.kind + " " + shortKey(w.row)).join("; ");
  }
  t.style.display = text ? "block" : "none";
  t.textContent = text.slice(0, 300);
  t.style.left = Math.min(innerWidth - 490, ev.clientX + 14) + "px"; t.style.top = ev.clientY + 14 + "px";
}

// The list of the events that the filter accepts.

const eventsPerPage = 200;

// goToEvent picks an event, and moves the charts to it if they do not show it.
function goToEvent(i) {
  const at = position(i), half = (range.to - range.from) / 2;
  if (at < range.from || at > range.to) setRange(at - half, at + half);
  pickEvent(i);
}
function linkToEvent(i, text) {
  const link = element("a", "", text);
  link.setAttribute("href", "#line-" + lineOf(i));
  link.onclick = ev => {
    ev.preventDefault();
    goToEvent(Math.min(i, eventCount - 1));
    if (!link.isConnected) byId("detail").focus(); // It was part of the details that the event has replaced.
  };
  return link;
}
// listMoreEvents returns the link of the first event that it adds.
function listMoreEvents() {
  const list = byId("events"), all = [...matching ?? []], listed = list.childElementCount;
  for (const i of all.slice(listed, listed + eventsPerPage)) {
    list.appendChild(element("li")).append(linkToEvent(i, "line " + lineOf(i)), "  " + describe(data.events[i]));
  }
  byId("matches").hidden = !matching;
  byId("matches").querySelector("h2").textContent = "Events that match the filter: " + all.length.toLocaleString("en");
  byId("more").hidden = list.childElementCount === all.length;
  return list.children[listed]?.firstChild;
}

// The details of one event or object.

// stateAt returns the state of an event's process before and after the event. Each state is known
// only as a difference to the one before, so all must be followed.
function stateAt(i) {
  const proc = data.events[i].proc;
  let before = "", now = "", known = false;
  for (let k = 0; k <= i; k++) {
    const e = data.events[k];
    if (e.proc !== proc || !e.state) continue;
    if (e.before) now = e.before;
    before = now;
    now = now.slice(0, e.state.f) + e.state.t + (e.state.b ? now.slice(now.length - e.state.b) : "");
    known = true;
  }
  return data.events[i].state ? { before, now, known } : { before: now, now, known };
}
function highlightDifference(text, other) {
  let f = 0; while (f < text.length && f < other.length && text[f] === other[f]) f++;
  let b = 0; while (b < text.length - f && b < other.length - f && text[text.length - 1 - b] === other[other.length - 1 - b]) b++;
  const p = element("pre", "mono state");
  p.tabIndex = 0; // It scrolls.
  p.append(text.slice(0, f)); if (f < text.length - b) p.append(element("mark", "", text.slice(f, text.length - b))); p.append(text.slice(text.length - b));
  return p;
}
let showsState = false;
function pickEvent(i) {
  if (i < 0) return;
  picked = i;
  const e = data.events[i], d = byId("detail");
  d.replaceChildren();
  byId("object").value = "";
  d.append(element("h3", "", e.what + (e.op ? " " + e.op : "") + (e.out ? " → " + e.out : "")));
  d.append(element("div", "hint", e.at + " ms" + (e.n ? ", line " + e.n + " of the log" : "")));
  const put = (name, text) => { if (text) d.append(element("h4", "", name), element("p", "mono", text)); };
  put("process", e.proc + (e.path ? "  at " + e.path : ""));
  put("key", shortKey(e.key));
  if (e.step) put("step", e.step);
  put("what", shortKey(e.text));
  if (e.changes) { const u = element("ul", "mono"); for (const c of e.changes) u.append(element("li", "", shortKey(c))); d.append(element("h4", "", "it changed"), u); }
  if (e.proc) {
    const s = stateAt(i);
    if (s.known && i < data.statesTo) {
      const state = element("details");
      state.append(element("summary", "", "The fields of the process's machine"));
      if (e.state && s.before !== s.now) state.append(element("h4", "", "before"), highlightDifference(s.before, s.now), element("h4", "", "after"), highlightDifference(s.now, s.before));
      else state.append(highlightDifference(s.now, s.now));
      state.open = showsState;
      state.ontoggle = () => { showsState = state.open; state.querySelectorAll("mark").forEach(m => m.scrollIntoView({ block: "nearest" })); };
      d.append(state);
    } else if (e.state === undefined) d.append(element("p", "hint", "The state of this process is not known here."));
  }
  d.scrollTop = 0;
  draw();
}
function pickObject(o) {
  if (!o) return;
  const d = byId("detail");
  d.replaceChildren(element("h3", "", "object"), element("p", "mono", shortKey(o.key)));
  const lines = ({ from, to }, unended) => ["from ", linkToEvent(from, "line " + lineOf(from)), ...(to < 0 ? [unended] : [" to ", linkToEvent(to, "line " + lineOf(to))])];
  for (const l of o.lives) d.appendChild(element("div", "hint")).append(...lines(l, ", and it still exists"));
  const u = element("ul", "mono");
  for (const w of o.watchers || []) u.appendChild(element("li")).append(w.kind + ": " + shortKey(w.row) + "  (", ...lines(w, " on"), ")");
  d.append(element("h4", "", "named or watched by"), u);
  const b = element("button", "", "show its events");
  b.onclick = () => {
    byId("filter").value = shortKey(o.key);
    applyFilter();
    byId("events").querySelector("a")?.focus();
  };
  d.append(b);
  byId("object").value = o.key;
}

const passesFilter = i => !matching || matching.has(i);

// neighbour returns the event to which an arrow key leads from the picked one, or -1. Left and right stay with the
// process. Up and down go to the nearest event of the next process that has one.
function neighbour(key) {
  if (picked < 0) return data.events.findIndex((_, i) => position(i) >= range.from && passesFilter(i));
  const by = key === "ArrowRight" || key === "ArrowDown" ? 1 : -1, lane = data.events[picked].lane;
  const eventsOf = lane => data.events.flatMap((e, i) => e.lane === lane && passesFilter(i) ? [i] : []);
  if (key === "ArrowRight") return eventsOf(lane).find(i => i > picked) ?? -1;
  if (key === "ArrowLeft") return eventsOf(lane).findLast(i => i < picked) ?? -1;
  for (let next = lane + by; data.lanes[next]; next += by) {
    const [nearest] = eventsOf(next).sort((a, b) => Math.abs(a - picked) - Math.abs(b - picked));
    if (nearest !== undefined) return nearest;
  }
  return -1;
}
addEventListener("keydown", ev => {
  const onLanes = ev.target === lanesCanvas && ev.key.startsWith("Arrow");
  const sideways = picked >= 0 && !ev.target.matches("input, select, pre") && ["ArrowLeft", "ArrowRight"].includes(ev.key);
  if (ev.altKey || !(onLanes || sideways)) return;
  ev.preventDefault();
  const i = neighbour(ev.key);
  if (i >= 0) goToEvent(i);
});
byId("filter").oninput = applyFilter;
byId("more").onclick = () => listMoreEvents().focus();
for (const o of data.objects) byId("object").add(new Option(shortKey(o.key), o.key));
byId("object").onchange = ev => pickObject(data.objects.find(o => o.key === ev.target.value));
byId("replies").onchange = ev => { showReplies = ev.target.checked; draw(); };
byId("axis").onchange = ev => { const f = Math.round(byTime ? 0 : range.from), t = Math.round(byTime ? eventCount : range.to); byTime = ev.target.value === "time"; byTime ? setRange(position(f), position(t)) : setRange(0, eventCount); };
byId("all").onclick = () => setRange(...fullRange());
const move = by => setRange(range.from + by * (range.to - range.from), range.to + by * (range.to - range.from));
byId("earlier").onclick = () => move(-.5);
byId("later").onclick = () => move(.5);
byId("in").onclick = () => zoom(.5);
byId("out").onclick = () => zoom(2);
byId("fault").hidden = !data.opensAt;
byId("fault").onclick = () => { setRange(position(Math.max(0, data.opensAt - 100)), position(data.opensAt + 300)); pickEvent(data.opensAt); };
byId("end").onclick = showEnd;
addEventListener("resize", draw);
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", draw);
// showOverview puts the overview of the run beside the charts. Each of its lines is a name and a text.
function showOverview() {
  const list = element("dl", "overview");
  for (const [, name, text] of data.overview.matchAll(/^ +(\S+) +(.*)$/gm)) list.append(element("dt", "", name), element("dd", "", text));
  byId("detail").prepend(element("h3", "", "The run"), list);
}
// The page opens at the violation, or else on the whole run.
function open() {
  if (!eventCount) return;
  if (!data.breach) {
    showOverview();
    draw();
    return;
  }
  showEnd();
  const b = data.breach.event, i = [b + 1, b + 2, b - 1, b].find(k => data.events[k] && data.events[k].changes);
  pickEvent(i === undefined ? b : i);
}
open();
