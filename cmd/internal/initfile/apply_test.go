package initfile

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/internal/testkit/memory"
	"nova/prod/api"
	"nova/prod/s2"
)

// fillable is a service whose metastore can be full. It deletes basins at once.
type fillable struct {
	*memory.Service
	full atomic.Bool
}

func (*fillable) ClearBasin(context.Context, string) error { return nil }

func (s *fillable) CreateStream(ctx context.Context, basin string, r s2.CreateStream, token string) (s2.StreamInfo, error) {
	if s.full.Load() {
		return s2.StreamInfo{}, s2.Errorf(s2.CodeRateLimited, "full")
	}
	return s.Service.CreateStream(ctx, basin, r, token)
}

// apply applies a file of one basin with the stream "s", and returns the log.
func apply(t *testing.T, s Service, basinConfig, streamConfig string) *strings.Builder {
	t.Helper()
	var log strings.Builder
	f, err := parse([]byte(`{"basins":[{"name":"some-basin","config":{` + basinConfig + `},"streams":[{"name":"s","config":{` + streamConfig + `}}]}]}`))
	if err == nil {
		err = f.Apply(t.Context(), s, nil, slog.New(slog.NewTextHandler(&log, nil)))
	}
	if err != nil {
		t.Fatal(err)
	}
	return &log
}

func TestEveryChangeIsLogged(t *testing.T) {
	const short, info = `"default_stream_config":{"retention_policy":"5s"}`, `INFO msg="the init file has `
	s := &fillable{Service: memory.New()}
	for _, c := range []struct {
		basin, stream string
		want          []string
	}{
		{short, "", []string{info + "created a basin", info + "created a stream"}},
		{short, "", nil},
		{short, `"retention_policy":"infinite"`, []string{info + "changed a stream"}},
		{short, "", []string{`set="nova stream set -b some-basin --max-age 5s s"`}},
		{short, `"delete_on_empty":{"min_age":"1h"}`, []string{"--max-age 5s --delete-on-empty 1h s"}},
		{"", `"timestamping":{"mode":"arrival"}`, []string{info + "changed a basin: existing streams keep their settings", info + "changed a stream"}},
		{short, `"retention_policy":"infinite"`, []string{"nova basin set --max-age 5s some-basin", info + "changed a stream"}},
		{`"stream_cipher":"aes-256-gcm"`, "", []string{info + "changed a basin", "is not encrypted"}},
	} {
		log := apply(t, s, c.basin, c.stream).String()
		fits := strings.Count(log, "\n") == len(c.want)
		for _, line := range c.want {
			fits = fits && strings.Contains(log, line)
		}
		if !fits {
			t.Errorf("%+v logs\n%s", c, log)
		}
	}
}

func TestAFullMetastoreDoesNotStopTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &fillable{Service: memory.New()}
		s.full.Store(true)
		log := apply(t, s, "", "")
		time.Sleep(time.Hour)
		s.full.Store(false)
		time.Sleep(retryEvery)
		synctest.Wait()
		_, err := s.StreamConfig(t.Context(), api.Address{Basin: "some-basin", Stream: "s"})
		if err != nil || strings.Count(log.String(), "once there is room") != 1 {
			t.Errorf("%v\n%s", err, log)
		}
	})
}
