package dir

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync"
	"time"

	"nova/core"
	"nova/internal/vfs"
	"nova/internal/wholefile"
)

const (
	leastJump core.Ms = 1000
	// mostSkew is the difference at which an auditor with the default dials stops.
	mostSkew core.Ms = 28_500
	// distrustFor is how long after a jump the wall clock counts as wrong.
	distrustFor core.Ms = 3_600_000
	// syncWithin is how long after a boot a time service may still correct the clock.
	syncWithin core.Ms = 300_000
)

// machine is the clocks of the machine.
type machine struct {
	now, steady func() core.Ms
	boot        string // differs after every boot, when steady begins again
	// synchronised reports whether a time service vouches for a reading of now.
	synchronised func(core.Ms) bool
}

// clock stands in for the clock of a bucket, with which auditors compare theirs before they delete.
// It counts on by the time since boot, which nobody sets, and a file carries it over restarts.
//
// A record expires early if the wall clock is ahead, or was behind at the record's arrival. So this
// clock follows a jump forward only after an hour, and a large jump back only on the word of a time
// service, or of an operator, who removes the file. Until then appends are refused. A jump forward that
// neither has vouched for stays unproven, so rewrites and deletes resume, but it ages no record.
type clock struct {
	machine
	fs    vfs.FS
	file  string
	saved bool // the owner has written the file

	mu sync.Mutex
	reckoning
}

// reckoning is the state of a clock. An offset is a time less the time since boot.
type reckoning struct {
	trusted, last core.Ms       // offsets: of the directory's clock, and of the wall clock when it was last read
	jumped        core.Ms       // when last was first seen, by steady
	rebooted      bool          // trusted lacks the time for which the machine was off
	unproven      core.Unproven // the jumps that trusted has followed on nobody's word
}

// doubt returns the unproven jumps, with one that is not followed yet.
func (r *reckoning) doubt() core.Unproven {
	lead := r.last - r.trusted
	if lead <= mostSkew {
		return r.unproven
	}
	return core.Unproven{Lead: r.unproven.Lead + lead, Since: r.last + r.jumped}
}

// observe takes a reading, and returns how far the directory's clock is ahead of the wall clock.
func (r *reckoning) observe(now, steady core.Ms, synchronised func(core.Ms) bool) core.Ms {
	offset := now - steady
	if isJump(offset - r.last) {
		r.last, r.jumped = offset, steady
	}
	var follow bool
	switch lead := offset - r.trusted; {
	case lead < -mostSkew:
		follow = synchronised(now)
	case r.rebooted: // A lead may be the time for which the machine was off.
		follow = lead < distrustFor || steady >= syncWithin || synchronised(now)
	default:
		follow = steady-r.jumped >= distrustFor
	}
	if follow {
		r.unproven = r.doubt()
		r.trusted, r.last, r.rebooted = offset, offset, false
	}
	if r.unproven.Lead > 0 && synchronised(now) {
		r.unproven = core.Unproven{}
	}
	return r.trusted - offset
}

// savedClock is the form of the file: the boot, the time since then, the reckoning, and a checksum, since a power
// cut or a reader may meet half a write. A file of release 0.13 ends after the first leastSaved fields.
const savedClock, leastSaved = "%q %d %d %d %d %t %d %d", 6

func (r *reckoning) encode(boot string, steady core.Ms) string {
	text := fmt.Sprintf(savedClock, boot, steady, r.trusted, r.last, r.jumped, r.rebooted, r.unproven.Lead, r.unproven.Since)
	return fmt.Sprintf("%s %08x", text, crc32.ChecksumIEEE([]byte(text)))
}

// start trusts the wall clock unless there is a file that can be read.
func (c *clock) start(m machine, in vfs.FS, file string) {
	c.machine, c.fs, c.file = m, in, file
	c.trust()
	f, err := in.OpenFile(file, os.O_RDONLY)
	if err != nil {
		return
	}
	defer func() { _ = f.Close() }()
	text, _ := io.ReadAll(io.NewSectionReader(f, 0, wholefile.Settings.Limit()))
	var r reckoning
	var boot string
	var then core.Ms
	fields, _ := fmt.Sscanf(string(text), savedClock, &boot, &then, &r.trusted, &r.last, &r.jumped, &r.rebooted, &r.unproven.Lead, &r.unproven.Since)
	if fields != leastSaved && strings.TrimSpace(string(text)) != r.encode(boot, then) {
		return
	}
	if steady := c.steady(); boot == "" || boot != c.boot || steady < then {
		r = reckoning{trusted: r.trusted + then - steady, last: c.last, jumped: steady, rebooted: true, unproven: r.unproven}
	}
	c.reckoning = r
}

func (c *clock) trust() {
	c.mu.Lock()
	defer c.mu.Unlock()
	steady := c.steady()
	offset := c.now() - steady
	c.reckoning = reckoning{trusted: offset, last: offset, jumped: steady}
}

// save overwrites the file in place, which needs no room on most file systems. It does not sync: an
// older time is still a lower bound.
func (c *clock) save() error {
	f, err := c.fs.OpenFile(c.file, os.O_WRONLY)
	if errors.Is(err, fs.ErrNotExist) {
		if c.saved { // An operator has removed it.
			c.saved = false
			c.trust()
		}
		f, err = c.fs.OpenFile(c.file, os.O_WRONLY|os.O_CREATE)
	}
	if err != nil {
		return err
	}
	c.mu.Lock()
	text := c.encode(c.boot, c.steady())
	c.saved = true
	c.mu.Unlock()
	_, err = f.WriteAt(fmt.Appendf(nil, "%-191s\n", text), 0)
	return errors.Join(err, f.Close())
}

// Skew implements store.Backend.
func (s *Store) Skew() core.Ms {
	c := &s.clock
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.observe(c.now(), c.steady(), c.synchronised)
}

// unprovenJumps returns those that must not age a record.
func (c *clock) unprovenJumps() core.Unproven {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.doubt()
}

// clockProblem describes a wall clock that is not trusted, or returns "".
func (s *Store) clockProblem() (problem string, behind bool) {
	skew := s.Skew()
	if max(skew, -skew) <= mostSkew {
		return "", false
	}
	layout := "the server's clock has jumped forward by %v, so for up to an hour nothing is compacted or deleted"
	if skew > 0 {
		layout = "the server's clock is %v behind its directory's, so appends and new streams are refused, since they would expire early"
	}
	by := (time.Duration(max(skew, -skew)) * time.Millisecond).Round(time.Second)
	return fmt.Sprintf(layout+": correct the clock, or remove %s if it is right", by, s.clock.file), skew > 0
}

func isJump(by core.Ms) bool { return max(by, -by) >= leastJump }
