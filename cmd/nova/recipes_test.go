package main

import (
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
)

// exampleFile returns a file of docs/examples, with server in place of the default address.
func exampleFile(t *testing.T, name, server string) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/examples/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(text), "http://127.0.0.1:7070", server)
}

func TestTheRecipesOfTheManual(t *testing.T) {
	tier.Tools(t)
	u := newTerminal(t)
	t.Setenv("NOVA_TOKEN", strings.TrimSpace(os.Getenv("NOVA_TOKEN")))
	recipe := func(page, language string) string {
		return strings.ReplaceAll(blocks(t, "../../docs/"+page, language), "http://127.0.0.1:7070", u.server)
	}
	u.shipLogs(recipe("api.md", "syslog-ng"))
}

// shipLogs sends a batch as syslog-ng does with a configuration: the last line has no end.
func (u terminal) shipLogs(config string) {
	const lines = `{"MESSAGE":"one"}` + "\n" + `{"MESSAGE":"two"}`
	u.does("", 0, "", "stream create logs")
	token := u.does("", 0, "", "token issue shipper --stream logs --ops append")
	url := regexp.MustCompile(`url\("(.*?)"`).FindStringSubmatch(config)[1]
	r, err := http.NewRequestWithContext(u.Context(), http.MethodPost, url, strings.NewReader(lines))
	if err != nil {
		u.Fatal(err)
	}
	for _, header := range regexp.MustCompile(`"([\w-]+): (.*?)"`).FindAllStringSubmatch(config, -1) {
		r.Header.Set(header[1], strings.Replace(header[2], "TOKEN", strings.TrimSpace(token), 1))
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		u.Fatal(err)
	}
	_ = answer.Body.Close()
	u.does("", 0, lines, "stream read logs")
}
