package front_test

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/prod/front"
)

func TestARevocationCountsWithoutRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFile(t, "tokens")
		old, oldLine := token(t, "*", "", front.MayRead)
		kept, keptLine := token(t, "*", "", front.MayRead)
		f.write(oldLine, keptLine)
		tokens, err := front.ReadTokens(f.path, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		reports := make(chan error, 10)
		go tokens.Watch(ctx, func(err error) { reports <- err })
		<-reports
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
			return tokens.Check(&http.Request{Header: http.Header{field[0]: {field[1]}}}, front.MayRead, front.Address{})
		}
		if check(old) == nil || check(kept) != nil {
			t.Errorf("the revoked token: %v; the other: %v", check(old), check(kept))
		}
		if err := change(keptLine); err != nil {
			t.Errorf("the corrected file is reported as %v", err)
		}
	})
}
