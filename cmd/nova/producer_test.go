package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/poll"
	"nova/internal/testkit/tier"
)

// Spec W4: nova stream append sends each line of a live producer without waiting for the next. When
// the star is killed, the lines of a stream's only producer go to another, and each is in once
func TestALiveProducer(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	dev, on := devOf(t)
	star := newMortal(t, "doomed", on)
	star.live()
	defer star.die()
	poll.Within(2*time.Minute).Until(t, "the star serves clients", func() bool {
		code, _, _ := nova(t, "", "stream", "create", "x", "--server", star.address)
		return code == 0
	})
	read := func() []string {
		_, out, _ := nova(t, "", "stream", "read", "x", "--server", dev)
		return strings.Split(strings.TrimSuffix(out, "\n"), "\n")
	}

	c := command(t, "stream", "append", "x", "--server", star.address+","+dev)
	lines, err := c.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	producer := novabin.Start(t, c)
	word := &producer.Output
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
