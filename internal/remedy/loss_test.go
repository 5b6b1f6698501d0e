package remedy

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestACommandThatGivesDataUpIsOnlyNamed(t *testing.T) {
	withFlags := Speller(func(Command) []string { return []string{"--data", "d"} })
	for c, want := range map[Command]string{
		"nova lost ls":                     "",
		"nova stream recover":              "",
		"nova parked retry --all":          "",
		"nova lost accept --all":           "gives up the missing records",
		"nova stream recover --abort":      "deletes the recovery's unfinished copies",
		"nova restore  --accept-loss=true": "gives up what is missing",
	} {
		for _, spell := range []Speller{nil, withFlags} {
			advice := Advice{usual: "`" + string(c) + "`"}
			for _, text := range []string{spell.Command(c), spell.Advice(advice, Fleet), spell.Error(advice.Errorf("no"), Fleet).Error()} {
				if isLine := strings.Contains(text, "nova "); isLine != (want == "") || !strings.Contains(text, want) {
					t.Errorf("%s is advised as: %s", c, text)
				}
			}
		}
	}
}

func TestNoAlertPrintsACommandThatGivesDataUp(t *testing.T) {
	pages, err := filepath.Glob("../../docs/alerts/*")
	if err != nil || len(pages) == 0 {
		t.Fatal("there are no pages", err)
	}
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range regexp.MustCompile("\\bnova [^`\"\n]*").FindAllString(string(text), -1) {
			if loss := Command(line).Loss(); loss != "" {
				t.Errorf("%s prints %s, which %s", page, line, loss)
			}
		}
	}
}
