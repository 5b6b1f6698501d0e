package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// tab uses a page as a person does, and checks what it shows.
type tab struct{ b *browser }

// size is that of a window, in CSS pixels.
type size struct{ width, height int }

var desktop, phone, phoneOnItsSide = size{1000, 600}, size{390, 750}, size{750, 340}

// pageHelpers notes the errors of a page's script, and defines what the tests' own scripts use.
const pageHelpers = `
	window.faults = [];
	for (const kind of ["error", "unhandledrejection", "securitypolicyviolation"])
		addEventListener(kind, e => faults.push(e.message ?? e.reason?.stack ?? e.violatedDirective));
	window.texts = selector => [...document.querySelectorAll(selector)].map(e => e.textContent).join("|");
	window.$ = selector => document.querySelector(selector);`

// manualClock stops a page's clock. passSeconds moves it, and runs the page's timers once for each second.
// unanswered counts the open requests.
const manualClock = `{
	let now = Date.now();
	const timers = [], send = fetch;
	window.unanswered = 0;
	window.fetch = (...args) => (unanswered++, send(...args).finally(() => unanswered--));
	Date.now = () => now;
	window.setInterval = timer => timers.push(timer);
	window.passSeconds = seconds => {
		for (; seconds > 0; seconds--) {
			now += 1000;
			timers.forEach(timer => timer());
		}
	};
}`

// load opens a page, with some scripts that run before its own.
func (p tab) load(url string, scripts ...string) {
	p.b.t.Helper()
	p.b.do("Page.enable", nil, nil)
	p.b.do("Page.addScriptToEvaluateOnNewDocument", map[string]string{"source": pageHelpers + strings.Join(scripts, "\n")}, nil)
	p.b.do("Emulation.setFocusEmulationEnabled", map[string]bool{"enabled": true}, nil)
	p.resize(desktop)
	p.b.run("window.old = true")
	p.b.do("Page.navigate", map[string]string{"url": url}, nil)
	p.b.await("itself", `!window.old && document.readyState == "complete"`)
}

func (p tab) hasNoFaults() {
	p.b.t.Helper()
	if faults := p.b.run(`faults.join("\n")`); faults != "" {
		p.b.t.Errorf("the script has failed: %s", faults)
	}
}

// holds checks that a script's value is true now.
func (p tab) holds(what, script string) {
	p.b.t.Helper()
	if p.b.run(script) != "true" {
		p.b.t.Fatalf("the page does not show %s:\n%s", what, p.b.run("document.body.innerText"))
	}
}

// shows waits until the elements of a selector have exactly these texts.
func (p tab) shows(selector string, want ...string) {
	p.b.t.Helper()
	p.b.await(fmt.Sprintf("%q in %s", want, selector), fmt.Sprintf("window.texts?.(%q) == %q", selector, strings.Join(want, "|")))
}

func (p tab) says(selector, part string) {
	p.b.t.Helper()
	p.b.await(fmt.Sprintf("%q in %s", part, selector), fmt.Sprintf("window.texts?.(%q).includes(%q)", selector, part))
}

// pass moves the manual clock.
func (p tab) pass(seconds int) { p.b.run(fmt.Sprintf("passSeconds(%d)", seconds)) }

// eventually moves the manual clock until a script's value is true. The clock waits for the server's answers, so a
// slow machine does not look like an outage.
func (p tab) eventually(what, script string) {
	p.b.t.Helper()
	p.b.await(what, fmt.Sprintf("(%s) || void (unanswered || passSeconds(1))", script))
}

// eventuallySays is says, while the manual clock moves.
func (p tab) eventuallySays(selector, part string) {
	p.b.t.Helper()
	p.eventually(fmt.Sprintf("%q in %s", part, selector), fmt.Sprintf("texts(%q).includes(%q)", selector, part))
}

// impatientlySays is eventuallySays for a server that does not answer.
func (p tab) impatientlySays(selector, part string) {
	p.b.t.Helper()
	p.b.await(fmt.Sprintf("%q in %s", part, selector), fmt.Sprintf("texts(%q).includes(%q) || passSeconds(1)", selector, part))
}

// keyCodes has the keys that the browser itself acts on.
var keyCodes = map[string]int{"Tab": 9, "Escape": 27, "ArrowDown": 40}

// press presses a key. text is what the key types.
func (p tab) press(key, text string) {
	type event struct {
		Type string `json:"type"`
		Key  string `json:"key"`
		Text string `json:"text"`
		Code int    `json:"windowsVirtualKeyCode"`
	}
	for _, kind := range []string{"keyDown", "keyUp"} {
		p.b.do("Input.dispatchKeyEvent", event{kind, key, text, keyCodes[key]}, nil)
	}
}

// write types a text into the element that has the focus.
func (p tab) write(text string) { p.b.do("Input.insertText", map[string]string{"text": text}, nil) }

// enter types a text into a field, if there is one, and presses Enter. The field for a record is
// read-only until the last append is acknowledged, which may be after the page shows its record.
func (p tab) enter(selector, text string) {
	p.b.t.Helper()
	p.b.await(selector, fmt.Sprintf("document.querySelector(%q)?.checkVisibility()", selector+":not([readonly])"))
	p.b.run(fmt.Sprintf("document.querySelector(%q).focus(); document.activeElement.select?.()", selector))
	if text != "" {
		p.write(text)
	}
	p.press("Enter", "\r")
}

// tabTo presses Tab until the focus is on an element of a selector. It calls between after each press.
func (p tab) tabTo(selector string, between ...func()) {
	p.b.t.Helper()
	for range 80 {
		if p.b.run(fmt.Sprintf("document.activeElement.matches(%q)", selector)) == "true" {
			return
		}
		p.press("Tab", "")
		for _, do := range between {
			do()
		}
	}
	p.b.t.Fatalf("the Tab key never reaches %s", selector)
}

func (p tab) resize(to size) {
	type metrics struct {
		Width  int  `json:"width"`
		Height int  `json:"height"`
		Scale  int  `json:"deviceScaleFactor"`
		Mobile bool `json:"mobile"`
	}
	p.b.do("Emulation.setDeviceMetricsOverride", metrics{to.width, to.height, 1, false}, nil)
	p.b.run("new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))")
}

// isAccessible checks that axe-core finds nothing serious, and that the page is no wider than the window: on a
// desktop by day and by night, and on a phone in both orientations. With -screenshots it also takes pictures.
func (p tab) isAccessible(name string) {
	t := p.b.t
	t.Helper()
	cache, err := os.UserCacheDir()
	noError(t, err)
	axe, err := os.ReadFile(filepath.Join(cache, "nova/axe/node_modules/axe-core/axe.min.js"))
	if err != nil {
		t.Fatalf("axe-core is missing, and .ci/tools installs it: %v", err)
	}
	if p.b.run("window.axe != null") != "true" {
		p.b.run(string(axe) + ";0")
	}
	for _, c := range []struct {
		size
		scheme string
	}{{phone, "dark"}, {phoneOnItsSide, "light"}, {desktop, "dark"}, {desktop, "light"}} {
		p.b.do("Emulation.setEmulatedMedia", map[string][]map[string]string{"features": {{"name": "prefers-color-scheme", "value": c.scheme}}}, nil)
		if *screenshots != "" {
			p.b.shootWindow(filepath.Join(*screenshots, fmt.Sprintf("%s-%d-%s.png", name, c.width, c.scheme)), c.width, c.height, c.scheme)
		}
		p.resize(c.size)
		findings := p.b.run(`axe.run({preload: false, resultTypes: ["violations"]}).then(result => result.violations
			.filter(v => v.impact == "serious" || v.impact == "critical")
			.flatMap(v => v.nodes.map(node => v.id + " at " + node.target + ": " + node.failureSummary)).join("\n"))`)
		if p.b.run("document.documentElement.scrollWidth > innerWidth") == "true" {
			findings += "\nthe page is wider than the window"
		}
		if findings != "" {
			t.Errorf("%s, %v:\n%s", name, c, findings)
		}
	}
}
