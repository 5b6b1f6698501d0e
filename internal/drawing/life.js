"use strict";

// readColors reads the page's palette, which is another one at night.
const colorNames = ["ground", "panel", "ink", "soft", "line", "band", "star", "auditor", "client", "world", "read", "write", "miss", "fault", "ask", "note",
  "ref", "watch", "life", "bare", "pick"];
function readColors() {
  const style = getComputedStyle(document.documentElement), colors = {};
  for (const name of colorNames) colors[name] = style.getPropertyValue("--" + name).trim();
  return colors;
}

// prepareCanvas gives a canvas its size, in the pixels of the page, and clears it.
function prepareCanvas(canvas, width, height) {
  const ratio = devicePixelRatio || 1;
  canvas.style.width = width + "px"; canvas.style.height = height + "px";
  canvas.width = width * ratio; canvas.height = height * ratio;
  const c = canvas.getContext("2d");
  c.setTransform(ratio, 0, 0, ratio, 0, 0);
  c.clearRect(0, 0, width, height);
  return c;
}

// drawLife draws the life of one object, 15 pixels high from y on: refs above, markers below
// them, and at the bottom the object itself, in red where no row names or watches it. place turns
// a position into a pixel. end is the position up to which everything stands that has not ended.
function drawLife(c, colors, object, y, place, end) {
  const bar = (color, from, to, top, height, least) => {
    const p = place(from), w = place(to) - p;
    if (w < least) return;
    c.fillStyle = color; c.fillRect(p, y + top, Math.max(1.5, w), height);
  };
  const spans = (object.watchers || []).map(w => ({ from: w.from, to: w.to < 0 ? end : w.to, ref: w.kind === "ref" })).sort((a, b) => a.from - b.from);
  for (const l of object.lives) {
    const to = l.to < 0 ? end : l.to;
    bar(colors.life, l.from, to, 11, 4, 0);
    let watched = l.from; // the object is watched up to here
    for (const s of spans) {
      if (s.from > watched && watched < to) bar(colors.bare, watched, Math.min(s.from, to), 11, 4, .4);
      watched = Math.max(watched, s.to);
    }
    if (watched < to) bar(colors.bare, watched, to, 11, 4, .4);
    for (const s of spans) {
      const from = Math.max(s.from, l.from), until = Math.min(s.to, to);
      if (from < until) bar(s.ref ? colors.ref : colors.watch, from, until, s.ref ? 3 : 7, 3, 0);
    }
  }
}
