package main

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"testing"
	"time"
)

// browser is one tab of a headless Chromium, which is told what to do through a pipe, by the
// DevTools protocol.
type browser struct {
	t       *testing.T
	to      *os.File
	from    *os.File
	answers *bufio.Reader
	last    int    // number of the last request
	tab     string // session of the tab; "": not open yet

	awaiting bool // a script may meet a navigation, and then has no value
}

// openBrowser starts Chromium.
func openBrowser(t *testing.T) *browser {
	t.Helper()
	path, err := exec.LookPath("chromium")
	if err != nil {
		t.Fatal("there is no chromium: Debian's package has it")
	}
	in, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	from, out, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	c := exec.CommandContext(t.Context(), path, "--headless=new", "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run",
		"--disable-quic", "--disable-background-networking", "--disable-component-update", "--disable-sync",
		"--user-data-dir="+t.TempDir(), "--remote-debugging-pipe", "about:blank")
	if os.Geteuid() == 0 { // Chromium has no sandbox for root.
		c.Args = append(c.Args, "--no-sandbox")
	}
	c.ExtraFiles = []*os.File{in, out} // its descriptors 3 and 4
	// Wait also waits for its children, which hold the pipe, and write into the directory until they end.
	c.Stderr, c.WaitDelay = io.Discard, 30*time.Second
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	_, _ = in.Close(), out.Close()
	b := &browser{t: t, to: to, from: from, answers: bufio.NewReaderSize(from, 1<<20)}
	t.Cleanup(func() {
		b.tab = ""
		_, _ = b.send("Browser.close", nil)
		_, _, _ = c.Wait(), to.Close(), from.Close()
	})
	var target struct{ TargetID, SessionID string }
	b.do("Target.createTarget", map[string]any{"url": "about:blank"}, &target)
	b.do("Target.attachToTarget", map[string]any{"targetId": target.TargetID, "flatten": true}, &target)
	b.tab = target.SessionID
	return b
}

// replacedPage matches Chromium's errors for a script whose page gives way to the next.
var replacedPage = regexp.MustCompile(`(?i)target navigated|execution context|cannot find context`)

// send sends a request, and waits for its answer. What happens meanwhile is passed over.
func (b *browser) send(method string, params any) (json.RawMessage, error) {
	b.last++
	m := map[string]any{"id": b.last, "method": method}
	if params != nil {
		m["params"] = params
	}
	if b.tab != "" {
		m["sessionId"] = b.tab
	}
	text, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	if err := b.from.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		return nil, err
	}
	if _, err := b.to.Write(append(text, 0)); err != nil {
		return nil, err
	}
	for {
		text, err := b.answers.ReadBytes(0)
		if err != nil {
			return nil, err
		}
		var a struct {
			ID     int
			Result json.RawMessage
			Error  *struct{ Message string }
		}
		if err := json.Unmarshal(text[:len(text)-1], &a); err != nil {
			return nil, err
		}
		if a.ID == b.last {
			if a.Error != nil {
				return nil, errors.New(a.Error.Message)
			}
			return a.Result, nil
		}
	}
}

func (b *browser) do(method string, params, result any) {
	b.t.Helper()
	r, err := b.send(method, params)
	if err != nil && b.awaiting && replacedPage.MatchString(err.Error()) {
		return
	}
	if err == nil && result != nil {
		err = json.Unmarshal(r, result)
	}
	if err != nil {
		b.t.Fatalf("%s: %v", method, err)
	}
}

// run runs a script on the page, and returns its value as text.
func (b *browser) run(script string) string {
	b.t.Helper()
	var r struct {
		Result           struct{ Value any }
		ExceptionDetails any
	}
	b.do("Runtime.evaluate", map[string]any{"expression": script, "returnByValue": true, "awaitPromise": true}, &r)
	if r.ExceptionDetails != nil {
		b.t.Fatalf("%s: %v", script, r.ExceptionDetails)
	}
	return fmt.Sprint(r.Result.Value)
}

// await waits until a script's value is true.
func (b *browser) await(what, script string) {
	b.t.Helper()
	b.awaiting = true
	defer func() { b.awaiting = false }()
	for deadline := time.Now().Add(time.Minute); b.run(script) != "true"; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			b.t.Fatalf("the page never shows %s:\n%s", what, b.run("document.body.innerText"))
		}
	}
}

// shoot writes a picture of the whole page, as it looks at a width, by day or at night.
func (b *browser) shoot(path string, width int, scheme string) {
	b.t.Helper()
	b.shootWindow(path, width, 800, scheme)
}

// shootWindow is shoot with the height of the window.
func (b *browser) shootWindow(path string, width, height int, scheme string) {
	b.t.Helper()
	b.do("Emulation.setEmulatedMedia", map[string]any{"features": []map[string]string{{"name": "prefers-color-scheme", "value": scheme}}}, nil)
	b.do("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": height, "deviceScaleFactor": 2, "mobile": width < 600}, nil)
	b.run("new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))")
	var shot struct{ Data string }
	b.do("Page.captureScreenshot", map[string]any{"captureBeyondViewport": true}, &shot)
	png, err := base64.StdEncoding.DecodeString(shot.Data)
	if err == nil {
		err = os.WriteFile(path, png, 0o666)
	}
	if err != nil {
		b.t.Fatal(err)
	}
}
