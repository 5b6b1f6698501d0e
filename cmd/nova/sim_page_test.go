package main

import (
	"fmt"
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

// The keyboard alone chooses an object, lists its events, and follows a line to its event.
func TestThePageOfARunListsAnObjectsEvents(t *testing.T) {
	tier.Tools(t)
	t.Parallel()
	p := tab{openBrowser(t)}
	// It needs an object whose key is the beginning of another's, as that of slot 1 is of slot 10's.
	const findObject = `!!(window.object = data.objects.find(o =>
		o.watchers?.length && data.objects.some(other => other != o && shortKey(other.key).startsWith(shortKey(o.key)))))`
	for seed, found := 7, false; !found; seed++ {
		if seed == 30 {
			t.Fatal("no seed has such an object")
		}
		page := filepath.Join(t.TempDir(), "run.html")
		succeed(t, "", "sim", "replay", fmt.Sprint(seed), "--html", page)
		p.load("file://" + page)
		found = p.b.run(findObject) == "true"
	}

	p.tabTo("#object")
	for range 1000 {
		if p.press("ArrowDown", ""); p.b.run(`$("#object").value == object.key`) == "true" {
			break
		}
	}
	p.holds("the object", `texts("#detail p.mono") == shortKey(object.key)`)
	p.tabTo("#detail button")
	p.press("Enter", "\r")
	p.holds("its own events, and no others", `{
		const own = data.events.filter(e => [e.key, e.text, ...e.changes ?? []].some(text => text?.includes(object.key)));
		const rows = [...document.querySelectorAll("#events li")];
		own.length > 0 && matching.size == own.length && rows.length == Math.min(own.length, 200) &&
			rows.every((row, i) => row.textContent.endsWith(shortKey(own[i].text)))
	}`)
	p.isAccessible("seed")
	p.press("Enter", "\r")
	p.holds("the first of them", `picked == [...matching][0] && texts("#detail").includes(shortKey(object.key))`)

	p.b.run(`$("#filter").value = ""; applyFilter(); pickObject(object)`)
	p.tabTo("#detail li a")
	p.press("Enter", "\r")
	p.holds("the event that has written the watcher", `picked == object.watchers[0].from && document.activeElement.id == "detail"`)
	p.tabTo("#lanes")
	p.b.run(`window.before = picked`)
	p.press("ArrowRight", "")
	p.holds("the process's next event", `picked > before && data.events[picked].lane == data.events[before].lane`)
	p.press("ArrowDown", "")
	p.holds("an event of another process", `data.events[picked].lane > data.events[before].lane`)
	p.enter("#in", "")
	p.b.run(`window.before = range.from`)
	p.enter("#later", "")
	p.holds("later events", `range.from > before`)
	p.hasNoFaults()
}
