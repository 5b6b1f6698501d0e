package fuzz

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/google/renameio/v2"

	"nova/internal/components"
	"nova/internal/failures"
	"nova/internal/human"
	"nova/internal/wholefile"
	"nova/sim/record"
)

// The directory has these files, and one for each failure.
const (
	stateFile   = "search.json"
	summaryFile = "failures.txt"
	goneFolder  = "gone" // has the files of failures that a later build did not have
)

const (
	stateVersion = 1
	// mostFailures bounds the failures that are kept, and also those in goneFolder.
	mostFailures = 50
)

// run is a seed of the core's simulator, of the whole program, or of a batch of a component's cases.
type run struct {
	Seed      uint64
	At        string          `json:",omitzero"` // the target of a seed of the core
	Host      bool            `json:",omitzero"` // it needs the seeded runtime
	Component components.Test `json:",omitzero"`
}

// casesOfARun take about as long as a host seed.
const casesOfARun = 200

// cases returns the batch of a component. Rapid's seeds grow with the square of a case's number, so batches are that far apart.
func (r run) cases() components.Cases {
	return components.Cases{Test: r.Component, First: r.Seed*casesOfARun*casesOfARun + 1, Count: casesOfARun}
}

func (r run) String() string {
	if r.Component != "" {
		return fmt.Sprintf("batch %d of %s", r.Seed, r.Component)
	}
	if r.Host {
		return fmt.Sprint("host seed ", r.Seed)
	}
	return fmt.Sprint("seed ", r.Seed, r.flags())
}

// flags returns the flags without which a seed of the core gives another run. A blank precedes each.
func (r run) flags() (flags string) {
	if hasRestores(r.Seed) {
		flags = " --restores"
	}
	if r.At != "" {
		flags += " --at " + r.At
	}
	return flags
}

// tally counts runs.
type tally struct{ Seeds, HostSeeds, Batches int64 }

func (t *tally) add(r run) {
	switch {
	case r.Component != "":
		t.Batches++
	case r.Host:
		t.HostSeeds++
	default:
		t.Seeds++
	}
}

func (t tally) String() string {
	if t.Batches > 0 {
		return fmt.Sprintf("%s, %s and %s of components",
			human.Count(t.Seeds, "seed"), human.Count(t.HostSeeds, "host seed"), human.Count(t.Batches, "run"))
	}
	if t.HostSeeds == 0 {
		return human.Count(t.Seeds, "seed")
	}
	return human.Count(t.Seeds, "seed") + " and " + human.Count(t.HostSeeds, "host seed")
}

// failure is the run that stands for all that have failed in the same way.
type failure struct {
	run
	What      string // the message
	Command   string `json:",omitzero"` // that repeats the failed case of a component
	Build     string // under which it has last failed
	Count     int64  // runs that have failed in this way
	Size      int    // of its file
	HasRecord bool   // otherwise its file has the output of the process
	Shrunk    bool   // or the attempt has failed
	OutOfTime bool   `json:",omitzero"` // the attempt has ended for lack of time
}

func (f *failure) needsShrinking() bool { return f.HasRecord && !f.Shrunk }

func (f *failure) file() string {
	switch {
	case f.HasRecord:
		return fmt.Sprint("seed-", f.Seed, record.Ext)
	case f.Component != "":
		return fmt.Sprint(f.Component.Name(), "-", f.Seed, ".txt")
	case f.Host:
		return fmt.Sprint("host-seed-", f.Seed, ".txt")
	}
	return fmt.Sprint("seed-", f.Seed, ".txt")
}

// state is the content of stateFile.
type state struct {
	Version                int
	NextSeed, NextHostSeed uint64
	Unfinished             []run // begun, and so below the next seeds
	Finished               tally
	Failures               []*failure
	Gone                   []*failure // the oldest first
	NotKept                int64      // failing runs for which there was no room
}

// directory is the state of a search and its files. A failure's file is written before the state
// names it, and each file is replaced atomically, so a search may be killed at any time.
type directory struct {
	state
	path string
	lock *os.File
}

// openDirectory locks a directory and reads its state. It creates both if needed.
func openDirectory(path string, first *uint64) (_ *directory, err error) {
	d := &directory{path: path}
	if err := os.MkdirAll(path, 0o777); err != nil {
		return nil, fmt.Errorf("create the directory of the search: %w", err)
	}
	if d.lock, err = os.Open(path); err != nil {
		return nil, err
	}
	switch err = syscall.Flock(int(d.lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); {
	case errors.Is(err, syscall.EWOULDBLOCK):
		err = fmt.Errorf("another search is running in %s: stop it, or give another --dir", path)
	case err != nil:
		err = fmt.Errorf("lock %s (the file system must support flock): %w", path, err)
	default:
		err = d.load(first)
	}
	if err != nil {
		return nil, errors.Join(err, d.close())
	}
	return d, nil
}

func (d *directory) close() error { return d.lock.Close() }

func (d *directory) load(first *uint64) error {
	switch text, err := wholefile.Progress.Read(d.pathOf(stateFile)); {
	case errors.Is(err, fs.ErrNotExist):
		seed := (1 + rand.Uint64N(1e6)) * 1e7 // Searches on different machines should not overlap.
		if first != nil {
			seed = *first
		}
		d.state = state{Version: stateVersion, NextSeed: seed, NextHostSeed: seed}
	case err != nil:
		return err
	case json.Unmarshal(text, &d.state) != nil || d.Version != stateVersion || slices.Contains(slices.Concat(d.Failures, d.Gone), nil):
		return fmt.Errorf("%s is damaged, or of another release: delete it to begin anew, or give another --dir", d.pathOf(stateFile))
	}
	// A user dismisses a failure by deleting or moving its file.
	d.Failures = slices.DeleteFunc(d.Failures, func(f *failure) bool {
		_, err := os.Stat(d.pathOf(f.file()))
		return errors.Is(err, fs.ErrNotExist)
	})
	return d.save()
}

func (d *directory) save() error {
	text, err := json.MarshalIndent(&d.state, "", "\t")
	if err != nil {
		return err
	}
	return d.write(stateFile, append(text, '\n'))
}

func (d *directory) pathOf(name string) string { return filepath.Join(d.path, name) }

func (d *directory) write(name string, content []byte) error {
	return renameio.WriteFile(d.pathOf(name), content, 0o666)
}

// read returns the file of a failure, or nil if a user has just removed it.
func (d *directory) read(f *failure) ([]byte, error) {
	text, err := wholefile.Replay.Read(d.pathOf(f.file()))
	return text, unlessMissing(err)
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// beginSeed takes the next seed of the core.
func (d *directory) beginSeed(target string) run {
	d.NextSeed++
	return d.begin(run{Seed: d.NextSeed - 1, At: target})
}

func (d *directory) beginHostSeed() run {
	d.NextHostSeed++
	return d.begin(run{Seed: d.NextHostSeed - 1, Host: true})
}

// beginComponent takes a batch of the next test in turn. It is numbered like the host seed that has just begun.
func (d *directory) beginComponent(tests []components.Test) run {
	seed := d.NextHostSeed - 1
	return d.begin(run{Seed: seed, Host: true, Component: tests[seed%uint64(len(tests))]})
}

func (d *directory) begin(r run) run {
	d.Unfinished = append(d.Unfinished, r)
	return r
}

func (d *directory) finish(r run) {
	d.Unfinished = slices.DeleteFunc(d.Unfinished, func(u run) bool { return u == r })
	d.Finished.add(r)
}

// keep adds a failure with the message and the file of an outcome. If there is no room, or its kind is
// known, keep only counts it and returns false. But some records hardly shrink, so a much shorter run of
// a known kind takes the place of such a one.
func (d *directory) keep(f *failure, got outcome) (bool, error) {
	f.What, f.Command, f.HasRecord = got.What, got.Command, got.Record != nil
	content := got.Record
	if !f.HasRecord {
		content = []byte(got.Output)
	}
	known := d.sameAs(f)
	switch {
	case known == nil && len(d.Failures) >= mostFailures:
		d.NotKept += f.Count
		return false, nil
	case known != nil && (known.run == f.run || !known.Shrunk || !f.HasRecord || 2*len(content) > known.Size):
		known.Count += f.Count
		return false, nil
	}
	if err := d.writeFileOf(f, content); err != nil {
		return false, err
	}
	d.Failures = append(d.Failures, f)
	if known == nil {
		return true, nil
	}
	f.Count += known.Count
	d.forget(known)
	return true, unlessMissing(os.Remove(d.pathOf(known.file())))
}

// sameAs returns the kept failure of the same run, or of the same kind under the same build, or nil.
func (d *directory) sameAs(f *failure) *failure {
	kind := failures.Kind(f.What)
	for _, known := range d.Failures {
		if known.run == f.run || (known.Build == f.Build && failures.Kind(known.What) == kind) {
			return known
		}
	}
	return nil
}

func (d *directory) writeFileOf(f *failure, content []byte) error {
	f.Size = len(content)
	return d.write(f.file(), content)
}

func (d *directory) forget(f *failure) {
	d.Failures = slices.DeleteFunc(d.Failures, func(known *failure) bool { return known == f })
}

// replace keeps the failure that a run has now in the place of its old one.
func (d *directory) replace(old, now *failure, got outcome) error {
	d.forget(old)
	if kept, err := d.keep(now, got); err != nil || kept && now.file() == old.file() {
		return err
	}
	return unlessMissing(os.Remove(d.pathOf(old.file())))
}

// retire moves a failure to goneFolder, and deletes the oldest there if it is full.
func (d *directory) retire(f *failure) error {
	folder := d.pathOf(goneFolder)
	if err := os.MkdirAll(folder, 0o777); err != nil {
		return err
	}
	if len(d.Gone) >= mostFailures {
		if err := unlessMissing(os.Remove(filepath.Join(folder, pop(&d.Gone).file()))); err != nil {
			return err
		}
	}
	d.forget(f)
	d.Gone = append(d.Gone, f)
	return unlessMissing(os.Rename(d.pathOf(f.file()), filepath.Join(folder, f.file())))
}
