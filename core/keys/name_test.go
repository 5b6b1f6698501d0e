package keys

import (
	"errors"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// TestNames: a name has one escaped form, that form gives it back, its
// components are short and harmless, and it is no prefix trap for another.
//
// Spec C43: Stream and bucket names with control characters, `+`, `%2F`, `~`, `/`, `..`, an emoji,
// 1,000 bytes: they work or are refused; no key of one stream is ever a prefix trap for another.
func TestNames(t *testing.T) {
	check := func(t interface{ Fatalf(string, ...any) }, name string) {
		e := escape(name)
		if back, ok := unescape(e); !ok || back != name {
			t.Fatalf("%q is %q, which is %q", name, e, back)
		}
		for _, c := range strings.Split(e, "/") {
			if len(c) == 0 || len(c) > maxComponent || c[0] == '.' {
				t.Fatalf("%q has component %q", name, c)
			}
		}
		if strings.ContainsAny(e, "~@%\\ \x00") {
			t.Fatalf("%q is %q", name, e)
		}
	}
	for _, n := range names {
		check(t, n)
	}
	rapid.Check(t, func(t *rapid.T) {
		a, b := drawName(t), drawName(t)
		check(t, a)
		ea, eb := escape(a), escape(b)
		if (a == b) != (ea == eb) {
			t.Fatalf("%q and %q are %q and %q", a, b, ea, eb)
		}
		if a != b && strings.HasPrefix(ea, eb+"/") {
			t.Fatalf("%q is a directory of %q", eb, ea)
		}
		// Anything that is not what escape makes is refused.
		if s := rapid.StringMatching(`[a-c.=+/0-9]{0,12}`).Draw(t, "raw"); true {
			if n, ok := unescape(s); ok && escape(n) != s {
				t.Fatalf("%q was accepted as %q", s, n)
			}
		}
	})
}

// Spec C43.
func TestNamesRefusedByName(t *testing.T) {
	for _, bad := range []string{"", strings.Repeat("x", 256), strings.Repeat("~", 86)} {
		if CheckStar(bad) == nil || CheckBucket(bad) == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
	if CheckName("") == nil || CheckName(strings.Repeat("x", MaxName+1)) == nil {
		t.Error("a stream's name may be 1 to MaxName bytes")
	}
	for _, good := range []string{"a", "..", "\x00", "🦀", strings.Repeat("x", 255)} {
		if err := errors.Join(CheckStar(good), CheckBucket(good), CheckName(good)); err != nil {
			t.Error(err)
		}
	}
}
