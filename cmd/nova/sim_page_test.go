package main

import (
	"path/filepath"
	"testing"

	"nova/internal/testkit/tier"
)

// recordDrawing is a script that notes the page's errors, and the texts and colors of each canvas.
const recordDrawing = `
	window.faults = [];
	addEventListener("error", e => faults.push(e.message));
	const drawn = new Set(), canvas2D = CanvasRenderingContext2D.prototype;
	for (const method of ["fillText", "fillRect", "stroke"]) {
		const original = canvas2D[method];
		canvas2D[method] = function (...args) {
			drawn.add([this.canvas.id, method, {fillText: args[0], fillRect: this.fillStyle, stroke: this.strokeStyle}[method]].join());
			original.apply(this, args);
		};
	}
	window.hasDrawn = (...what) => drawn.has(what.join());
	window.details = selector => [...document.querySelectorAll("#detail " + selector)].map(e => e.textContent);`

// Spec I10.
func TestThePageOfARunInABrowser(t *testing.T) {
	tier.Tools(t)
	page := filepath.Join(t.TempDir(), "run.html")
	if code, out, errs := nova(t, "", "sim", "replay", "11", "--effects", "500", "--plan", "cut-after=50000", "--html", page); code != 0 {
		t.Fatalf("exit %d: %s%s", code, out, errs)
	}
	b := openBrowser(t)
	b.do("Page.enable", nil, nil)
	b.do("Page.addScriptToEvaluateOnNewDocument", map[string]string{"source": recordDrawing}, nil)
	b.do("Page.navigate", map[string]string{"url": "file://" + page}, nil)
	b.await("its verdict", `document.querySelector("#verdict")?.textContent == "Every invariant holds."`)

	for _, c := range []struct{ what, script string }{
		{"the lanes", `data.lanes.length > 1 && data.lanes.every(l => hasDrawn("lanes", "fillText", l.name))`},
		{"reads and writes", `[colors.read, colors.write].every(color => hasDrawn("lanes", "fillRect", color))`},
		{"the cuts", `hasDrawn("lanes", "stroke", colors.fault)`},
		{"the lives of objects", `[colors.life, colors.watch].every(color => hasDrawn("objects", "fillRect", color))`},
		{"an object's watchers", `
			const object = data.objects.find(o => o.watchers?.length);
			pickObject(object);
			object.watchers.every((w, i) => details("li")[i].includes(shortKey(w.row)))`},
		{"the state before and after an event", `
			const index = data.events.findIndex(e => e.before && e.state?.t), {before, state} = data.events[index];
			pickEvent(index);
			const [was, is] = details(".state");
			was == before && is != was && is.startsWith(before.slice(0, state.f) + state.t)`},
	} {
		if b.run("{"+c.script+"}") != "true" {
			t.Errorf("the page does not show %s", c.what)
		}
	}
	if faults := b.run(`faults.join("\n")`); faults != "" {
		t.Errorf("the script has failed: %s", faults)
	}
}
