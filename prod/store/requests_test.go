package store

import (
	"regexp"
	"strconv"
	"testing"

	"nova/core"
	"nova/prod/store/provider"
)

// A jump of the process's clock shows before any answer does, and is gone again
// when the clock is set right (C7).
func TestAJumpOfTheClockShowsAtOnce(t *testing.T) {
	wall, steady := core.Ms(1_700_000_000_000), core.Ms(50)
	c := clock{now: func() core.Ms { return wall }, steady: func() core.Ms { return steady }}
	if _, known := c.skew(); known {
		t.Fatal("the server's clock is known before its first answer")
	}
	c.noteDate("Tue, 14 Nov 2023 22:13:20 GMT", steady-20, steady) // 1,700,000,000 s
	if ahead, known := c.skew(); !known || ahead < 0 || ahead > 1000 {
		t.Fatalf("ahead by %d ms (%v) right after an answer", ahead, known)
	}
	wall, steady = wall+60_000, steady+60_000
	if ahead, _ := c.skew(); ahead < 0 || ahead > 1000 {
		t.Fatalf("ahead by %d ms a minute later", ahead)
	}
	const decade = core.Ms(10 * 365 * 24 * 3_600_000)
	wall += decade
	if ahead, _ := c.skew(); ahead > -decade+1000 {
		t.Fatalf("the clock jumped by ten years, and the server's is %d ms ahead", ahead)
	}
	wall -= decade
	if ahead, _ := c.skew(); ahead < 0 || ahead > 1000 {
		t.Fatalf("ahead by %d ms when the clock is right again", ahead)
	}
	c.noteDate("yesterday", steady, steady)
	c.noteDate("Tue, 14 Nov 2000 22:13:20 GMT", steady-maxRoundTrip-1, steady)
	if ahead, _ := c.skew(); ahead < 0 || ahead > 1000 {
		t.Fatalf("ahead by %d ms after answers that count for nothing", ahead)
	}
}

var form = regexp.MustCompile(`^bytes ([0-9]+)-([0-9]+)/([0-9]+|\*)$`)

// FuzzParseRange: of a Content-Range that is taken, the first byte is one of the
// object's; what is not of the form is not taken, and all else is.
//
// Spec I15.
func FuzzParseRange(f *testing.F) {
	for _, s := range []string{"bytes 0-9/100", "bytes 5-5/6", "bytes 0-9/*", "bytes -5-2/10", "bytes 0-9/9", "bytes 9-0/100", "bytes 0-9/+100",
		"bytes 0-9/100 more", "bytes  0-9/100", "bytes +0-9/100", "bytes 00-9/100", "bytes 0-9/-1", "bytes */100", "items 0-9/100", "", "bytes 0-9223372036854775807/*",
		"bytes 0-9223372036854775808/9223372036854775809"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, h string) {
		m := form.FindStringSubmatch(h)
		off, size, err := provider.ParseRange(h)
		if m == nil {
			if err == nil {
				t.Fatalf("%q is taken as from %d of %d", h, off, size)
			}
			return
		}
		var n [3]int64
		fits := true
		for i, s := range m[1:] {
			if n[i] = -1; s != "*" {
				v, wrong := strconv.ParseInt(s, 10, 64)
				n[i], fits = v, fits && wrong == nil
			}
		}
		fits = fits && n[0] <= n[1] && (n[2] < 0 || n[1] < n[2])
		if fits != (err == nil) || fits && (off != n[0] || size != n[2]) {
			t.Fatalf("%q: from %d of %d, %v", h, off, size, err)
		}
	})
}
