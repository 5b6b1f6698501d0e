package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
)

func TestTutorialOfAnApplication(t *testing.T) {
	tier.Processes(t)
	followPage(t, "../../docs/application.md")
}

func TestThePageOfTheApplicationSeesARunEnd(t *testing.T) {
	tier.Tools(t)
	site := http.NewServeMux()
	allowed := httptest.NewServer(site)
	defer allowed.Close()
	b := openBrowser(t)
	u := newTerminal(t, "--allow-origin", allowed.URL)
	page := exampleFile(t, "run.html", u.server)
	site.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, page) })
	u.does("", 0, "", "basin create agent-runs --create-on-append")
	token := strings.TrimSpace(u.does("", 0, "", "token issue viewer -b agent-runs --stream acme/runs/1 --ops read"))

	b.do("Page.navigate", map[string]string{"url": allowed.URL + "/#" + url.Values{"run": {"acme/runs/1"}, "token": {token}}.Encode()}, nil)
	b.await("a wait for the run", `window.state?.textContent.startsWith("waiting: ")`)
	u.does(`{"type":"text","text":"<b>one</b>"}`, 0, "", "stream append -b agent-runs acme/runs/1")
	b.await("the first text", `log.textContent == "<b>one</b>\n" && state.textContent == "running"`)
	u.does(`{"type":"text","text":"two"}`+"\n"+`{"type":"end","status":3}`, 0, "", "stream append -b agent-runs acme/runs/1")
	b.await("the end", `log.textContent == "<b>one</b>\ntwo\n" && state.textContent == "ended with status 3"`)
}
