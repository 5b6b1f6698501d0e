package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/tier"
)

var screenshots = flag.String("screenshots", "", "directory for pictures of the console and of the page for streams")

// The console of a running nova dev, in a browser: it lists a stream, and explains what one types.
func TestConsoleInABrowser(t *testing.T) {
	tier.Tools(t)
	t.Parallel()
	b := openBrowser(t)
	_, at := daemonOf(t, []string{"dev", "--data", t.TempDir(), "--listen", "127.0.0.1:0"}, `--server (\S+)`, `console +(\S+)`)
	for _, name := range []string{"orders", "letters/to-ann", "letters/<img src=x onerror=alert(1)>"} {
		for _, verb := range []string{"create", "append"} {
			if code, out, errs := nova(t, "one\ntwo\nthree\n", "stream", verb, name, "--server", at[0]); code != 0 {
				t.Fatalf("nova stream %s: %s%s", verb, out, errs)
			}
		}
	}
	b.do("Page.navigate", map[string]any{"url": at[1]}, nil)
	b.await("that all is well", `document.querySelector("#health.healthy h1") != null`)
	b.await("the row of a stream", `[...document.querySelectorAll("#list tr")].some(row => row.innerText.includes("nova-default/orders") && row.innerText.includes("3"))`)
	b.await("the usage of the basin", `/nova-default\t[1-9].*\t105 B\t/.test(document.querySelector("#basins").innerText)`)
	b.await("the clients' charts", `document.querySelectorAll("#clients polyline").length >= 6`)
	b.run(`document.forms[0].what.value = "orders@1"; document.forms[0].querySelector("button").click()`)
	b.await("an answer", `document.querySelector("#answer").innerText.includes("record nova-default/orders@1") && document.querySelector("#answer .verdict").innerText == "alive"`)
	b.await("the life of the record's object", `document.querySelector("canvas[data-life]").width > 0`)
	if hosts := b.run(`JSON.stringify([...new Set(performance.getEntriesByType("resource").map(r => new URL(r.name).origin))])`); hosts != `["`+strings.TrimSuffix(at[1], "/console/")+`"]` {
		t.Errorf("the page asks %s", hosts)
	}
	if wide := b.run(`document.documentElement.scrollWidth > innerWidth`); wide != "false" {
		t.Error("the page is wider than the window")
	}
	if *screenshots != "" {
		work(t, at[0])
		b.await("charts", `document.querySelectorAll("#charts polyline").length > 1`)
		b.run(`document.forms[0].what.value = "orders@2502"; document.forms[0].querySelector("button").click()`)
		b.await("the next answer", `document.querySelector("#answer").innerText.includes("orders@2502")`)
		b.shoot(filepath.Join(*screenshots, "console.png"), 1100, "light")
		b.shoot(filepath.Join(*screenshots, "console-dark.png"), 1100, "dark")
		b.shoot(filepath.Join(*screenshots, "console-phone.png"), 390, "dark")
	}
}

func TestTheConsoleAsksForATokenInABrowser(t *testing.T) {
	tier.Tools(t)
	tokens := filepath.Join(t.TempDir(), "tokens")
	admin, reader := tokenIn(t, tokens, asAdministrator), tokenIn(t, tokens, "reader --may read")
	t.Setenv("NOVA_TOKEN", admin)
	b := openBrowser(t)
	p, console := daemonOf(t, []string{"dev", "--data", t.TempDir(), "--tokens", tokens, "--listen=127.0.0.1:0"}, consoleOfDev)
	server, _ := p.Dev()
	succeed(t, "", "stream", "create", "orders", "--server", server)
	const asks = `document.querySelector("#token")?.checkVisibility() && document.body.innerText.includes("read and manage every basin")`
	const shows = `document.querySelector("#list")?.innerText.includes("nova-default/orders") && !document.querySelector("#token").checkVisibility()`
	enter := func(token string) {
		b.run(`document.querySelector("#token").value = "` + token + `"; document.querySelector("#sign-in button").click()`)
	}
	b.do("Page.navigate", map[string]any{"url": console[0] + "/console/#orders"}, nil)
	b.await("the question for a token", asks)
	enter(reader)
	b.await("the question again", asks)
	enter(admin)
	b.await("the stream", shows)
	b.await("the answer to the address's question", `document.querySelector("#answer").innerText.includes("nova-default/orders")`)
	b.run(`window.isOld = true`)
	b.do("Page.reload", map[string]any{}, nil)
	b.await("the stream after a reload", `!window.isOld && `+shows)
	noError(t, os.WriteFile(tokens, nil, 0o600))
	b.await("the question after a revocation", asks+` && !document.body.innerText.includes("orders")`)
}

// work gives the console something to show: for a while records come, and old ones go.
func work(t *testing.T, server string) {
	const verb, letters = "stream", "letters/to-ann"
	for i := range 25 {
		for _, c := range [][]string{{"append", "orders"}, {"read", "orders"}, {"append", letters}, {"trim", letters, fmt.Sprint(100 * i)}} {
			args := append(append([]string{verb}, c...), "--server", server)
			if code, out, errs := nova(t, strings.Repeat("a line of some length, as people write them\n", 100), args...); code != 0 {
				t.Fatalf("nova %v: %s%s", args, out, errs)
			}
		}
		time.Sleep(time.Second)
	}
}
