package api_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nova/internal/testkit/certtest"
	"nova/internal/wholefile"
	"nova/prod/api"
)

func TestAServerKeepsItsTokensAndCertificateWhenTheirFilesBecomeHuge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, tokensFile, pem := slog.New(slog.DiscardHandler), newFile(t, "tokens"), newFile(t, "tls.pem")
		field, line := token(t, "*", "", api.MayRead)
		tokensFile.write(line)
		inUse := certtest.Write(t, pem.path, certtest.Life/2)
		tokens, noTokens := api.ReadTokens(tokensFile.path, log)
		config, watch, noCertificate := api.WatchedCertificate(pem.path, pem.path, log)
		if err := errors.Join(noTokens, noCertificate, os.Truncate(tokensFile.path, 3<<30), os.Truncate(pem.path, 3<<30)); err != nil {
			t.Fatal(err)
		}
		report := func(err error) {
			if !errors.Is(err, wholefile.ErrTooLarge) {
				t.Errorf("the file is reported as %v", err)
			}
		}
		ctx, stop := context.WithCancel(t.Context())
		var watches sync.WaitGroup
		defer watches.Wait() // before the files are removed
		defer stop()
		watches.Go(func() { tokens.Watch(ctx, report) })
		watches.Go(func() { watch(ctx, report) })
		time.Sleep(time.Minute)
		if err := tokens.Check(&http.Request{Header: http.Header{field[0]: {field[1]}}}, api.MayRead, api.Address{}); err != nil {
			t.Error(err)
		}
		if c, err := config.GetCertificate(nil); err != nil || !c.Leaf.Equal(inUse) {
			t.Errorf("the certificate has changed: %v", err)
		}
	})
}

func TestAWrongFileOfTokensTakesLittleMoreThanItsSize(t *testing.T) { // alone: it counts the allocations of the process
	const size = 16 << 20
	for name, piece := range map[string]string{"zeros": "\x00", "one long array": "[1,2,3],", "short lines": "x\n", "a log": "2027-01-01 INFO started\r\n"} {
		f := newFile(t, "tokens")
		f.write(strings.Repeat(piece, size/len(piece)))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := api.ReadTokens(f.path, slog.New(slog.DiscardHandler))
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; err == nil || allocated > size*3/2 {
			t.Errorf("%s: %d bytes are allocated for %d: %.200v", name, allocated, size, err)
		}
	}
}
