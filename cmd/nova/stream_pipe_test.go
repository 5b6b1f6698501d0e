package main

import (
	"bufio"
	"errors"
	"io"
	"net/http/httptest"
	"os"
	"testing"

	"nova/prod/front"
	"nova/prod/front/memory"
)

func TestAFollowerEndsWithTheReaderOfItsPipe(t *testing.T) {
	s := httptest.NewUnstartedServer(front.New(front.Config{Service: memory.New("nova-default")}))
	front.Speak(s.Config)
	s.Start()
	defer s.Close()
	for _, verb := range []string{"create", "append"} {
		if code, _, errs := nova(t, "one\n", "stream", verb, "s", "--server", s.URL); code != 0 {
			t.Fatal(errs)
		}
	}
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
