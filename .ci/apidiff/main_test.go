package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func module(t *testing.T, public, internal string) string {
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{
		"go.mod":          {Data: []byte("module m\ngo 1.26\n")},
		"p/p.go":          {Data: []byte("package p;" + public)},
		"internal/i/i.go": {Data: []byte("package i;" + internal)},
	}); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestChanges(t *testing.T) {
	released := module(t, "type T struct{ A int }; func (T) M() {}; func F(T) {}; const C = 1", "func Gone() {}")
	const alias, moved = `import "m/internal/i"; type T = i.U;`, "type U struct{ A int }; func (U) M() {}"
	for _, c := range []struct{ public, internal, want string }{
		{"func F(T) {}; const C = 1", moved, ""},
		{"const C = 1", moved, "F: removed"},
		{"func F(T) {}; const C = 2", moved, "C: value changed"},
		{"func F(T) {}; const C = 1", "type U struct{}; func (U) M() {}", "T.A: removed"},
		{"func F(T) {}; const C = 1", "type U struct{ A int }", "T.M: removed"},
	} {
		got, err := incompatible(released, module(t, alias+c.public, c.internal))
		if err != nil || !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
}
