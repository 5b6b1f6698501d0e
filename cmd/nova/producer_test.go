package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"
)

// Spec W4: nova stream append sends each line of a live producer without waiting for the next.
// When the star is killed, the lines go to another, and each is in once
func TestALiveProducer(t *testing.T) {
	t.Parallel()
	_, at := daemonOf(t, []string{"dev", "--data", t.TempDir(), "--listen", "127.0.0.1:0"}, `--server (\S+)`, `--etcd (\S+)`, `--s3 (\S+)`)
	dev := at[0]
	star := newMortal(t, "doomed", []string{"--etcd", at[1], "--s3", at[2], "--local-dials"})
	star.live()
	defer star.die()
	eventually(t, "the star serves clients", func() string {
		code, _, _ := nova(t, "", "stream", "create", "x", "--server", star.address)
		return map[int]string{0: "yes"}[code]
	})
	read := func() []string {
		_, out, _ := nova(t, "", "stream", "read", "x", "--server", dev)
		return strings.Split(strings.TrimSuffix(out, "\n"), "\n")
	}

	producer := command(t, "stream", "append", "x", "--server", star.address+","+dev)
	word := &watched{want: "\x00", seen: make(chan struct{})}
	producer.Stdout, producer.Stderr = word, word
	lines, err := producer.StdinPipe()
	if err == nil {
		err = producer.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	sent := 0
	next := func() {
		if _, err := io.WriteString(lines, fmt.Sprintln("line", sent)); err != nil {
			t.Fatalf("%v: %s", err, word)
		}
		sent++
	}
	for range 10 {
		next()
		awaitCondition(t, "the last line can be read", func() bool { return slices.Contains(read(), fmt.Sprint("line ", sent-1)) })
	}
	next()
	star.die()
	for range 5 {
		next()
	}
	_ = lines.Close()
	if err := producer.Wait(); err != nil || !strings.Contains(word.String(), fmt.Sprintf("appended %d records", sent)) {
		t.Errorf("the star was killed, and the client says: %v, %s", err, word)
	}
	all := read()
	if len(all) != sent {
		t.Errorf("%d lines stand, and %d were sent", len(all), sent)
	}
	for i, line := range all {
		if line != fmt.Sprint("line ", i) {
			t.Errorf("at %d stands %q", i, line)
		}
	}
}

// eventually is what f says as soon as it says anything.
func eventually(t *testing.T, what string, f func() string) string {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		if s := f(); s != "" {
			return s
		}
	}
	t.Fatalf("in two minutes it did not happen that %s", what)
	return ""
}
