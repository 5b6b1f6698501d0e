package html_test

import (
	"encoding/xml"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"nova/core/keys"
	"nova/faults"
	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/clients"
	"nova/sim/html"
	"nova/sim/record"
)

// pictureOf returns the picture of a run, after checking that it is well formed.
func pictureOf(t *testing.T, c sim.Config) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "life.svg")
	if err := html.WritePicture(path, record.Run(c).Record, c.Scene); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for d := xml.NewDecoder(strings.NewReader(string(b))); err == nil; {
		_, err = d.Token()
	}
	if !errors.Is(err, io.EOF) || strings.Contains(string(b), "NaN") || strings.Contains(string(b), "%!") {
		t.Errorf("%v:\n%s", err, b)
	}
	return string(b)
}

// A picture shows a slot and the object that replaces it, each with what names and watches it. Not
// every run has such a pair.
func TestPicture(t *testing.T) {
	tier.Computing(t)
	for seed := range uint64(20) {
		picture := pictureOf(t, sim.Config{Seed: seed, Effects: 1000, Plan: &faults.Plan{}, Scene: clients.Nova})
		if !strings.Contains(picture, "The settled object") {
			continue
		}
		for _, want := range []string{"A slot", "refs name it", "its intent"} {
			if !strings.Contains(picture, want) {
				t.Errorf("the picture does not say %q", want)
			}
		}
		return
	}
	t.Error("no picture has a pair")
}

func TestPictureOfARunWithoutARewrite(t *testing.T) {
	for key, want := range map[string]string{
		keys.Slot("star-0", 1, 0): "No slot is replaced",
		keys.Log(1, 2, 3):         "stores no records",
	} {
		if picture := pictureOf(t, putting(key)); !strings.Contains(picture, want) || strings.Contains(picture, "At every moment") {
			t.Errorf("with only %s, want %q:\n%s", key, want, picture)
		}
	}
}

func TestPictureOfAViolation(t *testing.T) {
	picture := pictureOf(t, sim.Config{Seed: 13, Effects: 900, Scene: func(s *sim.Sim) {
		clients.Nova(s)
		s.CallAfter(2500, func() { breaks(s) })
	}})
	if !strings.Contains(picture, "The violation names it") || !strings.Contains(picture, "It violates invariant 1 ") || strings.Contains(picture, "At every moment") {
		t.Error(picture)
	}
}
