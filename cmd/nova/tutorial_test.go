package main

import (
	"context"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/tier"
)

// The commands of docs/tutorial.md, run in one shell beside nova dev, print what the page says.
func TestTutorial(t *testing.T) {
	tier.Long(t)
	followPage(t, "../../docs/tutorial.md")
}

func followPage(t *testing.T, path string) {
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var script, want strings.Builder
	for _, block := range regexp.MustCompile("(?s)\n```(sh|console)\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		for line := range strings.Lines(block[2]) {
			if command, typed := strings.CutPrefix(line, "$ "); typed || block[1] == "sh" {
				script.WriteString(command)
			} else {
				want.WriteString(line)
			}
		}
	}
	_, at := daemonOf(t, []string{"dev", "--data", t.TempDir(), "--listen", "127.0.0.1:0"}, `--server http://(\S+)`)
	t.Setenv("NOVA_SERVER", at[0])
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	out, err := shell(ctx, t, strings.ReplaceAll(script.String(), "127.0.0.1:7070", at[0])).CombinedOutput()
	got := regexp.MustCompile(`"timestamp":\d{13}`).ReplaceAllString(string(out), `"timestamp":1797595200000`)
	got = regexp.MustCompile(`total: 1\d\d bytes`).ReplaceAllString(got, "total: 154 bytes") // It depends on how lines were batched.
	if err != nil || got == "" || got != want.String() {
		t.Errorf("%v; the commands print\n%s\nand the page says\n%s", err, got, &want)
	}
}
