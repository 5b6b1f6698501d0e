package main

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestASecondTokenOfANameLeavesTheFirstValid(t *testing.T) {
	file := filepath.Join(t.TempDir(), "tokens")
	for i, name := range []string{"admin", "other", "admin"} {
		if code, _, errs := nova(t, "", "token", name, "--file", file); code != 0 || strings.Contains(errs, "stays valid") != (i == 2) {
			t.Errorf("token %d: exit code %d, %s", i, code, errs)
		}
	}
}
