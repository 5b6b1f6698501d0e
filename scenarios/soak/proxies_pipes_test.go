package soak

import (
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
)

// Traefik cuts a request after a minute, however busy it is. None of these pipes could find out what became of a batch
// that was in flight then: they share their streams, or may not read.
func TestPipesOutlastTraefiksTimeLimit(t *testing.T) {
	tier.Soak(t)
	const lasts, busy, quiet = 3 * time.Minute, 10 * time.Millisecond, 90 * time.Second
	nova := novabin.Current(t)
	f, server := plainServer(t)
	traefik := f.Traefik(server)
	must(t, server.Start(nova))
	awaitRoute(t, traefik.Plain.URL)
	direct, all := f.Client(time.Minute, server), &s2.ResourceSet{Prefix: new("")}
	appender, err := direct.IssueToken(t.Context(), s2.TokenInfo{ID: "appender", Scope: s2.Scope{Basins: all, Streams: all, Ops: []s2.Op{s2.OpAppend}}})
	must(t, err)
	pipes := []struct {
		stream, url, token string
		pause              time.Duration
	}{
		{"shared", traefik.Plain.URL, "", busy}, {"shared", traefik.Plain.URL, "", busy},
		{"shared over TLS", traefik.URL, "", busy}, {"shared over TLS", traefik.URL, "", busy},
		{"append only", traefik.Plain.URL, appender, busy}, {"quiet", traefik.Plain.URL, appender, quiet},
		{"alone", traefik.Plain.URL, "", busy},
	}
	streams, inputs := map[string]*client.Stream{}, make([]*pacedLines, len(pipes))
	var running sync.WaitGroup
	for i, pipe := range pipes {
		if streams[pipe.stream] == nil {
			streams[pipe.stream] = commandProducer{direct: direct}.create(t, pipe.stream)
		}
		inputs[i] = &pacedLines{prefix: string(rune('a' + i)), pause: pipe.pause, end: time.Now().Add(lasts)}
		cmd := nova.Command(t, "stream", "append", pipe.stream, "--patience", "0", "--server", pipe.url, "--ca-file", traefik.CA)
		cmd.Stdin, cmd.Env = inputs[i], append(cmd.Env, "NOVA_TOKEN="+pipe.token)
		running.Go(func() {
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("the pipe into %q: %v: %s", pipe.stream, err, out)
			}
		})
	}
	running.Wait()
	for i, in := range inputs {
		got := slices.DeleteFunc(storedLines(t, streams[pipes[i].stream]), func(line string) bool { return !strings.HasPrefix(line, in.prefix) })
		if t.Logf("%q: %d lines", pipes[i].stream, len(in.sent)); !slices.Equal(got, in.sent) {
			t.Errorf("%q has %d other lines", pipes[i].stream, len(got))
		}
	}
}

// pacedLines gives one line for each read, with a pause after each, until a time.
type pacedLines struct {
	prefix string
	pause  time.Duration
	end    time.Time
	sent   []string
}

func (p *pacedLines) Read(b []byte) (int, error) {
	if len(p.sent) > 0 {
		time.Sleep(p.pause)
	}
	if time.Now().After(p.end) {
		return 0, io.EOF
	}
	line := p.prefix + numberedLines(len(p.sent), 1)
	p.sent = append(p.sent, line)
	return copy(b, line), nil
}
