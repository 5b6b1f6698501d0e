package demo

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/mattn/go-isatty"

	"nova/internal/human"
)

// How often progress is shown: on a terminal, where one line is overwritten, and elsewhere, where
// each time is a new line.
const (
	showOver = 150 * time.Millisecond
	showLine = 30 * time.Second
)

// statusWidth keeps the overwritten line from wrapping, after which it could not be overwritten. It is ASCII.
const statusWidth = 79

// progress announces each phase of the demo, and shows the counts below it.
type progress struct {
	w          io.Writer
	overwrites bool // w is a terminal: one line is written over
	began      time.Time
	state      func() string // what to show

	mu         sync.Mutex
	detailText string // beside the counts: what it is waiting for
	width      int    // of the line that stands
	lastLine   string

	stop chan struct{}
	done sync.WaitGroup
}

// newProgress shows progress on w until close. The function is called often, and says what to
// show below the phase.
func newProgress(w io.Writer, now func() string) *progress {
	p := &progress{w: w, began: time.Now(), state: now, stop: make(chan struct{})}
	if f, ok := w.(*os.File); ok {
		p.overwrites = isatty.IsTerminal(f.Fd()) && os.Getenv("TERM") != "dumb"
	}
	every := showLine
	if p.overwrites {
		every = showOver
	}
	p.done.Go(func() {
		tick := time.NewTicker(every)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				p.show()
			case <-p.stop:
				return
			}
		}
	})
	return p
}

// enter announces a phase in a sentence.
func (p *progress) enter(format string, args ...any) {
	p.detail("")
	p.say(format, args...)
}

// detail changes what is shown beside the counts.
func (p *progress) detail(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.detailText = text
}

// say writes a line that is not overwritten.
func (p *progress) say(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clear()
	at := fmt.Sprintf("%.1fs", time.Since(p.began).Seconds())
	for line := range strings.SplitSeq(fmt.Sprintf(format, args...), "\n") {
		_, _ = fmt.Fprintf(p.w, "%7s %s\n", at, human.EscapeLine(line)) // It may quote a store's answer.
		at = ""
	}
}

func (p *progress) show() {
	line := "  " + p.state()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.detailText != "" {
		line += "; " + p.detailText
	}
	if !p.overwrites {
		if line != p.lastLine {
			fmt.Fprintf(p.w, "%6.1fs %s\n", time.Since(p.began).Seconds(), line)
			p.lastLine = line
		}
		return
	}
	line = fmt.Sprintf("%6.1fs %s", time.Since(p.began).Seconds(), line)
	line = line[:min(len(line), statusWidth)]
	n := len(line)
	fmt.Fprint(p.w, "\r"+line+strings.Repeat(" ", max(0, p.width-n)))
	p.width = n
}

// clear removes the line that would be overwritten. p.mu is held.
func (p *progress) clear() {
	if p.overwrites && p.width > 0 {
		fmt.Fprint(p.w, "\r"+strings.Repeat(" ", p.width)+"\r")
		p.width = 0
	}
}

func (p *progress) close() {
	close(p.stop)
	p.done.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clear()
}
