package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"nova/internal/human"
	"nova/prod/daemon"
	"nova/prod/overview"
)

// scrubFlags are the flags of nova verify that shape its scrub.
type scrubFlags struct {
	basin, stream, resume string
	rateMiB               float64
	report                bool
	progress              time.Duration
}

func (s *scrubFlags) register(f *pflag.FlagSet) {
	f.StringVar(&s.basin, "basin", "", "scrub only the streams of this basin")
	f.StringVar(&s.stream, "stream", "", "scrub only this stream of --basin")
	f.Float64Var(&s.rateMiB, "rate-mib", 0, "read at most this many MiB a second, and send each store at most 64 requests for each; 0: no bound")
	f.StringVar(&s.resume, "resume", "", "file that keeps the scrub's position: an interrupted scrub resumes from it")
	f.BoolVar(&s.report, "report", false, "record what is found, for nova status, nova lost and the alerts")
	f.DurationVar(&s.progress, "progress", 10*time.Second, "how often to print the position to standard error; 0: never")
	onlyOnCommandLine(f, "basin") // NOVA_BASIN is set for clients, and must not narrow the check.
	onlyOnCommandLine(f, "stream")
}

// alone reports whether the invariants are left out: they need the whole cluster at one revision.
func (s *scrubFlags) alone() bool { return s.basin != "" || s.resume != "" || s.rateMiB > 0 }

func (s *scrubFlags) check(quick bool) error {
	switch {
	case s.stream != "" && s.basin == "":
		return errors.New("--stream needs --basin")
	case !(s.rateMiB >= 0) || s.rateMiB > 1<<30:
		return errors.New("--rate-mib is out of range: give MiB a second, or 0 for no bound")
	case quick && (s.alone() || s.report):
		return errors.New("--quick leaves the scrub out: give it without --basin, --rate-mib, --resume and --report")
	}
	return nil
}

// run scrubs a cluster, and prints progress.
func (s *scrubFlags) run(ctx context.Context, on *daemon.Cluster, progress io.Writer) (*daemon.Scrubbed, error) {
	state, err := s.load()
	if err != nil {
		return nil, err
	}
	if state.Stream != "" {
		_, _ = fmt.Fprintf(progress, "scrub: going on at %s\n", scrubPosition(state))
	}
	var saved time.Time
	told := time.Now()
	err = on.Scrub(ctx, daemon.ScrubOptions{
		Basin: s.basin, Stream: s.stream, BytesPerSecond: s.rateMiB * (1 << 20), Report: s.report,
		Progress: func(now *daemon.Scrubbed) error {
			if s.progress > 0 && time.Since(told) >= s.progress {
				told = time.Now()
				_, _ = fmt.Fprintf(progress, "scrub: %s, at %s\n", scrubCounts(now), scrubPosition(now))
			}
			if s.resume == "" || time.Since(saved) < time.Second {
				return nil
			}
			saved = time.Now()
			return s.save(now)
		},
	}, state)
	if err == nil && s.resume != "" {
		err = os.Remove(s.resume)
	}
	return state, err
}

// load reads where an unfinished scrub has stopped.
func (s *scrubFlags) load() (*daemon.Scrubbed, error) {
	state := &daemon.Scrubbed{Missing: []daemon.MissingRange{}, Copies: []daemon.DamagedObject{}}
	text, err := os.ReadFile(s.resume)
	if errors.Is(err, fs.ErrNotExist) {
		return state, nil
	}
	if err == nil && (json.Unmarshal(text, state) != nil || state.Scope == "") {
		err = fmt.Errorf("%s is not the position of a scrub: name another file, or remove it", s.resume)
	}
	return state, err
}

// save replaces the file as a whole, so that a scrub that is killed leaves a readable one.
func (s *scrubFlags) save(state *daemon.Scrubbed) error {
	text, err := json.Marshal(state)
	if err == nil {
		err = os.WriteFile(s.resume+".new", text, 0o600)
	}
	if err == nil {
		err = os.Rename(s.resume+".new", s.resume)
	}
	return err
}

func scrubPosition(s *daemon.Scrubbed) string {
	return fmt.Sprintf("%s, record %d", human.Quote(s.Basin+"/"+s.Stream), s.Record)
}

func scrubCounts(s *daemon.Scrubbed) string {
	return fmt.Sprintf("%d of %s, %s, %s",
		s.Streams, human.Count(max(s.Streams, s.Total), "stream"), human.Count(s.Objects, "object"),
		overview.Bytes(s.Bytes))
}

// print writes what a scrub has found.
func (s *scrubFlags) print(out io.Writer, found *daemon.Scrubbed) error {
	var b strings.Builder
	for i := range found.Missing {
		m := &found.Missing[i]
		fmt.Fprintf(&b, "UNREADABLE %s, records %s: %s is %s\n", streamOf(m), recordRange(m), human.EscapeLine(m.Object), m.Problem())
	}
	for _, d := range found.Copies {
		fmt.Fprintf(&b, "COPY %s\n", human.EscapeLine(d.String()))
	}
	for _, count := range []struct {
		n    int64
		what string
	}{
		{found.Unlisted, "further findings are not listed"},
		{found.Unrecorded, "findings are not recorded: that needs format 3 (nova upgrade), and the metastore takes 10,000 at most"},
		{found.Unanswered, "copies were not read: their store did not answer"},
		{found.Unchecked, "objects were not checked: a store or the metastore did not answer"},
	} {
		if count.n > 0 {
			fmt.Fprintf(&b, "scrub: %d %s\n", count.n, count.what)
		}
	}
	verdict := "every record has an intact copy"
	switch {
	case len(found.Missing) > 0 && s.report:
		verdict = "some records have no intact copy: see nova lost ls"
	case len(found.Missing) > 0:
		verdict = "some records have no intact copy: --report records that for nova lost"
	case !found.Intact():
		verdict = "not everything is known to be intact"
	}
	_, err := fmt.Fprintf(out, "%sscrub: %s: %s\n", b.String(), scrubCounts(found), verdict)
	return err
}
