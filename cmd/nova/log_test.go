package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEveryLineOfAJSONLogIsJSON(t *testing.T) {
	t.Setenv("NOVA_MISTYPED", "1")
	for _, test := range []struct{ variable, line, says string }{
		{"text", "serve --log-format json --data= --tokens missing", "give --data"},
		{"text", "star --mistyped --log-format=JSON", "unknown flag"},
		{"json\r", "auditor --deletes-per-second many", "many"},
		{"json", "serve --data " + t.TempDir() + " --init-file missing", "missing"},
	} {
		t.Setenv("NOVA_LOG_FORMAT", test.variable)
		code, _, errs := nova(t, "", strings.Fields(test.line)...)
		said := map[string]string{}
		for line := range strings.Lines(errs) {
			var entry struct{ Level, Msg string }
			noError(t, json.Unmarshal([]byte(line), &entry))
			said[entry.Level] += entry.Msg
		}
		if code == 0 || !strings.Contains(said["ERROR"], test.says) || strings.Contains(said["INFO"], "NOVA_MISTYPED") {
			t.Errorf("nova %s exits with %d:\n%s", test.line, code, errs)
		}
	}
}

func TestVariablesLoseTheirLineEnds(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	t.Setenv("NOVA_DATA", dir+"\r")
	t.Setenv("AWS_ACCESS_KEY_ID", "key\n")
	_, _, errs := nova(t, "", "status")
	if !strings.Contains(errs, "NOVA_DATA="+dir+" is not") || os.Getenv("AWS_ACCESS_KEY_ID") != "key" {
		t.Errorf("the key is %q: %s", os.Getenv("AWS_ACCESS_KEY_ID"), errs)
	}
	noError(t, os.Mkdir(dir+"\r", 0o700)) // An earlier release has served from it.
	t.Setenv("NOVA_DATA", dir+"\r")
	if code, _, errs := nova(t, "", "serve", "--listen=no port"); code != 2 || !strings.Contains(errs, "ends with a line end") {
		t.Errorf("the exit code is %d: %s", code, errs)
	}
}
