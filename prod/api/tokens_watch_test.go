package api_test

import (
	"context"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/prod/api"
)

func TestARevocationCountsWithoutRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFile(t, "tokens")
		old, oldLine := token(t, "*", "", api.MayRead)
		kept, keptLine := token(t, "*", "", api.MayRead)
		f.write(oldLine, keptLine)
		tokens, err := api.ReadTokens(f.path, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		reports := make(chan error, 10)
		go tokens.Watch(ctx, func(err error) { reports <- err })
		if err := <-reports; err != nil {
			t.Fatal(err)
		}
		change := func(lines ...string) error {
			f.write(lines...)
			time.Sleep(time.Second)
			return <-reports
		}
		if err := change(keptLine); err != nil {
			t.Error(err)
		}
		if err := change(keptLine, `{"name":"half`); err == nil || !strings.Contains(err.Error(), "line 2") {
			t.Errorf("the broken file is reported as %v", err)
		}
		check := func(field []string) error {
			return tokens.Check(&http.Request{Header: http.Header{field[0]: {field[1]}}}, api.MayRead, api.Address{})
		}
		if check(old) == nil || check(kept) != nil {
			t.Errorf("the revoked token: %v; the other: %v", check(old), check(kept))
		}
		if err := change(keptLine); err != nil {
			t.Errorf("the corrected file is reported as %v", err)
		}
	})
}

func TestAnInvalidFileStillRevokes(t *testing.T) {
	deleted, deletedLine := token(t, "*", "", api.MayRead)
	kept, keptLine := token(t, "*", "", api.MayRead)
	mistyped, goodLine := token(t, "*", "", api.MayRead)
	added, addedLine := token(t, "*", "", api.MayRead)
	badLine := strings.ToUpper(strings.Replace(goodLine, `"test"`, `"#1",`, 1))
	for name, c := range map[string]struct {
		text    string
		revokes bool
	}{
		"a deleted line":               {keptLine + badLine + addedLine, true},
		"no last line end":             {keptLine + strings.TrimSpace(badLine), true},
		"a line that is a comment":     {"# " + deletedLine + keptLine + badLine, true},
		"a comment after a valid line": {strings.TrimSpace(keptLine) + " # " + deletedLine + badLine, true},
		"a comment after a wrong line": {keptLine + strings.TrimSpace(badLine) + " # " + deletedLine, true},
		"an object that is not closed": {keptLine + goodLine + `{"name": "new",` + "\n", true},
		"two lines that were joined":   {keptLine + strings.TrimSpace(goodLine) + deletedLine, false},
		"a half-written file":          {keptLine + goodLine[:20], false},
		"a file without a valid token": {"listen: 7070\n" + badLine, false},
		"a file in another encoding":   {"\xff\xfe" + keptLine, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFile(t, "tokens")
				f.write(deletedLine, keptLine, goodLine)
				tokens, err := api.ReadTokens(f.path, slog.New(slog.DiscardHandler))
				if err != nil {
					t.Fatal(err)
				}
				go tokens.Watch(t.Context(), func(error) {})
				synctest.Wait()
				reads := func(field []string) bool {
					return tokens.Check(&http.Request{Header: http.Header{field[0]: {field[1]}}}, api.MayRead, api.Address{}) == nil
				}
				expect := func(after time.Duration, deletedReads bool) {
					t.Helper()
					time.Sleep(after)
					synctest.Wait()
					if reads(deleted) != deletedReads || !reads(kept) || !reads(mistyped) || reads(added) {
						t.Errorf("these read: deleted %v, kept %v, mistyped %v, added %v", reads(deleted), reads(kept), reads(mistyped), reads(added))
					}
				}
				f.write(c.text, strings.Repeat(" ", 9))
				expect(9*time.Second, true)
				f.write(c.text) // The ten seconds begin again.
				expect(9*time.Second, true)
				expect(2*time.Second, !c.revokes)
				if err := os.Remove(f.path); err != nil {
					t.Fatal(err)
				}
				expect(time.Minute, !c.revokes)
			})
		})
	}
}
