package main

import (
	"bufio"
	"errors"
	"io"
	"net/http/httptest"
	"os"
	"os/signal"
	"syscall"
	"testing"

	"nova/internal/testkit/memory"
	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/prod/api"
)

// serverWithOneRecord has the stream s, in memory.
func serverWithOneRecord(t *testing.T) *httptest.Server {
	s := httptest.NewUnstartedServer(api.New(api.Config{Service: memory.New("nova-default")}))
	api.Speak(s.Config)
	s.Start()
	t.Cleanup(s.Close)
	for _, verb := range []string{"create", "append"} {
		if code, _, errs := nova(t, "one\n", "stream", verb, "s", "--server", s.URL); code != 0 {
			t.Fatal(errs)
		}
	}
	return s
}

func TestEachStopSignalLeavesAnAppendsPipeOpen(t *testing.T) {
	tier.Processes(t)
	t.Parallel()
	for _, stop := range []os.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP} {
		if stop == syscall.SIGHUP && signal.Ignored(stop) { // The test runs under nohup.
			continue
		}
		s := serverWithOneRecord(t)
		c := command(t, "stream", "append", "s", "--patience", "0", "--server", s.URL)
		in, err := c.StdinPipe()
		noError(t, err)
		p, want := novabin.Start(t, c), "one\n"
		store := func(line string) {
			_, err := io.WriteString(in, line)
			noError(t, err)
			want += line
			awaitCondition(t, "the line is stored", func() bool {
				_, got, _ := nova(t, "", "stream", "read", "s", "--server", s.URL)
				return got == want
			})
		}
		store("working\n")
		noError(t, p.Signal(stop))
		store("stopping\n")
		store("saved\n")
		noError(t, in.Close())
		p.Await("the first 3 lines are stored.* signal received")
	}
}

func TestAFollowerEndsWithTheReaderOfItsPipe(t *testing.T) {
	s := serverWithOneRecord(t)
	r, w, err := os.Pipe()
	noError(t, err)
	ended := make(chan int)
	go func() {
		ended <- run(t.Context(), []string{"stream", "read", "s", "-f", "--server", s.URL}, nil, w, io.Discard)
	}()
	line, err := bufio.NewReader(r).ReadString('\n')
	noError(t, errors.Join(err, r.Close()))
	if code := <-ended; code != 0 || line != "one\n" {
		t.Errorf("exit code %d after %q", code, line)
	}
	noError(t, w.Close())
}
