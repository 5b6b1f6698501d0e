package clientcmd

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/internal/testkit/steptest"
)

// A program prints lines into an append, as text or JSON. Some are too long, and the last may lack its newline. A
// signal may come just after its end, or before it: the program then goes on for most of the grace period, or for ever.
func TestSeedsOfAProgramsPipe(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &pipeSeed{Case: c, isJSON: c.Below("JSON", 2) == 1, isPatient: c.Below("patient", 3) != 1}
		flags, grace := fmt.Sprint("--json=", s.isJSON), 2*time.Second
		if s.isPatient {
			flags, grace = flags+" --patience 0", 20*time.Second
		}
		r := newRebooting(c.Context(), t)
		p, write, end := r.produce(flags)
		defer end()
		s.write = write

		s.printLines()
		signal := steptest.Pick(c, "the signal", "comes first", "comes late", "never comes", "is ignored")
		c.Trace(signal)
		if signal == "comes first" || signal == "is ignored" {
			p.signal()
			time.Sleep(grace - time.Millisecond)
		}
		s.printLines()
		isCut := c.Below("half a line", 2) == 0
		if isCut {
			s.print("half", "")
		}
		if signal != "is ignored" {
			end()
		}
		switch {
		case signal == "comes late":
			time.AfterFunc(10*time.Millisecond, p.signal)
		case signal == "never comes" && isCut:
			s.want, isCut = s.want+"half\n", false
		}

		if time.Sleep(time.Second); len(p.code) == 0 {
			c.Fatal("an append must end with its input, or with the grace period")
		}
		code, said := <-p.code, p.errs.String()
		if got := r.stored(); got != s.want {
			c.Fatalf("each whole line that fits must be stored, and no other: %d bytes, want %d: %s", len(got), len(s.want), said)
		}
		if isComplete := signal == "never comes" && s.long == 0; (code == 0) != isComplete {
			c.Fatalf("exit code 0 must mean that all is stored, without a signal: it is %d: %s", code, said)
		}
		if strings.Contains(said, "no newline") != isCut || strings.Count(said, "is skipped") != s.long {
			c.Fatalf("each line that is left out must be reported: %s", said)
		}
	}))
}

type pipeSeed struct {
	*steptest.Case
	isJSON, isPatient bool
	write             func(string) error
	want              string // in the stream
	long              int    // lines
}

func (s *pipeSeed) printLines() {
	for range s.Below("lines", 3) {
		size := steptest.Pick(s.Case, "size", 1, 0, 5000)
		if s.isPatient && s.Below("near a limit", 8) == 3 {
			size = longestLine + steptest.Pick(s.Case, "excess", 1, 0, -1, 7, 8, 70_000)
		}
		body, ending := strings.Repeat("x", size), "\n"
		if s.isJSON {
			ending = steptest.Pick(s.Case, "line end", "\n", "\r\n", "\r")
		}
		s.print(body, ending)
		if size > longestLine {
			s.long++
		} else {
			s.want += body + "\n"
		}
	}
}

func (s *pipeSeed) print(body, ending string) {
	if s.isJSON {
		body = `{"body":"` + body + `"}`
	}
	if err := s.write(body + ending); err != nil {
		s.Fatalf("a pipe must stay open for its program: %v", err)
	}
}
