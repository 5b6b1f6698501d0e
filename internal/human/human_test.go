package human

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"
)

// spellings checks a parser. Each entry has a result, or "" for a refusal, and its spellings.
func spellings[T comparable](t *testing.T, parse func(string) (T, error), table map[string]string) {
	t.Helper()
	for want, texts := range table {
		for text := range strings.SplitSeq(texts, "|") {
			if got, err := parse(text); (err != nil) != (want == "") || err == nil && fmt.Sprint(got) != want {
				t.Errorf("%q: %v, %v; want %q", text, got, err, want)
			}
		}
	}
}

func TestDurations(t *testing.T) {
	spellings(t, ParseDuration, map[string]string{
		"168h0m0s":  "7d|1w|7D|07d|7 days|1 Week| 168h\r|P7D|6d24h|“7d”|7\u00a0d",
		"1h30m0s":   "1.5h|1h 30m|90 min|PT1H30M|1 hour and 30 minutes",
		"8760h0m0s": "1y", "-240h0m0s": "-010d", "0s": "0",
		"": "|7|1M|1 month|P1M|P|1,5h|1h30|d|300y|1:30|1d-1h",
	})
}

var now = time.Date(2026, 12, 25, 2, 0, 0, 0, time.UTC)

func TestTimes(t *testing.T) {
	spellings(t, func(s string) (time.Duration, error) {
		at, err := ParseTime(s, now, Past)
		return at.Sub(now), err
	}, map[string]string{
		"-1h0m0s": "1h|-1h|1 hour ago|now-1h|2026-12-25T01:00:00Z|2026-12-25 01:00:00Z|2026-12-25t01:00z|2026-12-25 01:00:00.000|" +
			"2026-12-25 01:00|2026-12-25T01:00:00|2026-12-25 02:00+01:00|2026-12-25 01:00:00 UTC|01:00:00 UTC|1:00|1798160400000|1798160400|@1798160400|1798160400000000000",
		"-2h0m0s":  "2026-12-25|today",
		"-24h0m0s": "1d", "1h0m0s": "in 1h|+1h", "0s": "now", "-499489h59m59.993s": "@7",
		"": "|noon|10|2026|01/02/2026|2026-02-30|2026-12-25 01:00:00 PST|2026-12-25-01|0|2026/12/25|20261225|Dec 25, 2026|Fri Dec 25 01:00:00 UTC 2026",
	})
}

func TestNumbers(t *testing.T) {
	spellings(t, ParseUint, map[string]string{
		"1000":                 "1000|1,000|1_000|1\u202f000|1'000|1e3|1k|01000|+1000|1000.0|0x3e8| 1000\r\n",
		"18446744073709551615": "18,446,744,073,709,551,615",
		"":                     "|k|.|e3|1.000|1,5|0,500|1.5|-1|10m|1/1|1e99|1 2",
	})
}

func TestAddresses(t *testing.T) {
	if got := Addresses("a:1, b:2;\n\"HTTP://[::1]:3/\" 4,"); !slices.Equal(got, []string{"a:1", "b:2", "http://[::1]:3", "127.0.0.1:4"}) {
		t.Errorf("%q", got)
	}
	spellings(t, func(s string) (string, error) { return StarURL(s, "http") }, map[string]string{
		"http://a:1": "a:1| a:1/|http://a:1/v1|http://a:1/console/", "https://a/nova": "https://a/nova/", "": "|http://|ftp://a|a:b|a?x",
	})
}

func FuzzDuration(f *testing.F) {
	f.Add("1 week, 2.5d")
	f.Fuzz(func(t *testing.T, s string) {
		d, err := ParseDuration(s)
		if std, refused := time.ParseDuration(s); refused == nil && (err != nil || d != std) {
			t.Errorf("%v, %v; Go reads %v", d, err, std)
		}
		if err == nil && d < 0 && !strings.Contains(Clean(s), "-") {
			t.Errorf("overflow to %v", d)
		}
	})
}

func FuzzTime(f *testing.F) {
	f.Add("2026-12-25T01:00:00.5+01:00")
	f.Add("3d ago")
	f.Fuzz(func(t *testing.T, s string) {
		at, err := ParseTime(s, now, Future)
		if std, refused := time.Parse(time.RFC3339, s); refused == nil && (err != nil || !at.Equal(std)) {
			t.Errorf("%v, %v; Go reads %v", at, err, std)
		}
	})
}

func FuzzNumber(f *testing.F) {
	f.Add("1,024.5k")
	f.Add("089")
	f.Fuzz(func(t *testing.T, s string) {
		n, err := ParseUint(s)
		if std, refused := strconv.ParseUint(s, 10, 64); refused == nil {
			if mib, ok := ParseMiB(s + "MiB"); err != nil || n != std || !ok || mib.Num().Uint64() != std {
				t.Errorf("%v, %v, %v MiB; Go reads %v", n, err, mib, std)
			}
		}
	})
}

func FuzzAddresses(f *testing.F) {
	f.Add("a:1, HTTPS://b/v1/;7")
	f.Fuzz(func(t *testing.T, s string) {
		for _, a := range Addresses(s) {
			if u, err := StarURL(a, "http"); a == "" || strings.ContainsAny(a, ", \n") || err == nil && !strings.HasPrefix(u, "http") {
				t.Errorf("%q becomes %q", a, u)
			}
		}
	})
}

func FuzzQuote(f *testing.F) {
	for _, s := range []string{"e\x1b[31mred", "two\nlines", "\u009b\u202e\xff", `"a"`, "日本"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if out := Quote(s) + EscapeLine(s); !utf8.ValidString(out) || strings.ContainsFunc(out, func(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Bidi_Control) }) {
			t.Errorf("prints %q", out)
		}
		if back, _ := strconv.Unquote(Quote(s)); Quote(s) != s && back != s {
			t.Errorf("reads back as %q", back)
		}
	})
}
