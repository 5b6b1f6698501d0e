package dir

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"pgregory.net/rapid"

	"nova/core"
)

const minute, hour, year core.Ms = 60_000, 3_600_000, 365 * 24 * 3_600_000

// computer runs servers, one after the other, on one directory.
type computer struct {
	*Store
	t                  *testing.T
	file               string
	time, booted, lead core.Ms // lead is the error of the wall clock
	synchronised       bool
}

func newComputer(t *testing.T) *computer {
	c := &computer{t: t, file: filepath.Join(t.TempDir(), ".clock"), time: 50 * year, booted: 49 * year}
	c.restart(0, 0, false)
	return c
}

// restart stops the server for some time, and starts it with a clock that has some lead.
func (c *computer) restart(after, lead core.Ms, reboot bool) {
	if c.Store != nil {
		must(c.t, c.clock.save())
	}
	if c.time, c.lead = c.time+after, lead; reboot {
		c.booted = c.time
	}
	c.Store = new(Store)
	c.clock.start(machine{
		now: func() core.Ms { return c.time + c.lead }, steady: func() core.Ms { return c.time - c.booted },
		boot: fmt.Sprint(c.booted), synchronised: func(core.Ms) bool { return c.synchronised },
	}, system{}, c.file)
	must(c.t, c.clock.save())
}

// expect checks whether appends are taken, and whether auditors and reads go by the wall clock.
func (c *computer) expect(when string, appends, expires bool) {
	c.t.Helper()
	expect(c.t, "appends "+when, c.Disk().Admit() == nil, appends)
	expect(c.t, "expiry "+when, c.Skew() == 0, expires)
	expect(c.t, "a report "+when, c.Disk().ClockProblem == "", expires)
}

func TestTheClockFollowsAJumpForwardAfterAnHour(t *testing.T) {
	c := newComputer(t)
	for i, step := range []struct{ passes, lead, skew core.Ms }{
		{5 * hour, 0, 0},
		{1, year, -year}, {1, 0, 0}, // It is corrected.
		{1, year, -year}, {hour - 1, year, -year}, {1, year, 0},
		{1, 2 * year, -year}, {hour / 2, 3 * year, -2 * year}, {hour - 1, 3 * year, -2 * year}, // Each jump begins the hour again.
		{1, 3 * year, 0}, {1, 3*year - 5000, 5000}, {hour, 3*year - 5000, 0}, // So is a small one back.
	} {
		c.time, c.lead = c.time+step.passes, step.lead
		expect(t, fmt.Sprint("the skew at step ", i), c.Skew(), step.skew)
	}
}

func TestASlowClockDatesNoRecord(t *testing.T) {
	for _, reboot := range []bool{false, true} {
		c := newComputer(t)
		c.restart(minute, -2*hour, reboot)
		c.expect("at the start", false, false)
		c.time += 3 * hour
		c.expect("once it has passed the directory's last time", false, false)
		c.restart(minute, -2*hour, reboot)
		c.expect("at the next start", false, false)
		c.restart(minute, 0, reboot)
		c.expect("after its correction", true, true)
		c.lead = -2 * hour
		c.expect("after a jump back", false, false)
	}
}

func TestAFastClockAtTheStartExpiresNothing(t *testing.T) {
	for _, reboot := range []bool{false, true} {
		c := newComputer(t)
		c.restart(1000, 2*hour, reboot)
		c.expect("at the start", true, false)
		c.time += 2 * minute
		c.restart(1000, 2*hour, false)
		c.expect("at the next start", true, false)
		c.restart(1000, 0, false)
		c.expect("after its correction", true, true)
	}
}

func TestARightClockIsTrusted(t *testing.T) {
	c := newComputer(t)
	c.restart(year, 0, false)
	c.expect("after a long stop", true, true)
	c.restart(10*minute, 0, true)
	c.expect("after a reboot", true, true)
	c.restart(year, 0, true)
	c.time += syncWithin
	c.expect("some minutes after a boot", true, true)
	c.synchronised = true
	c.restart(year, 0, true)
	c.expect("on the word of a time service", true, true)

	for _, vouch := range []func(){func() { c.synchronised = true }, func() { must(t, os.Remove(c.file)); must(t, c.clock.save()) }} {
		c.synchronised, c.lead = false, year
		c.Skew()
		c.time += hour
		c.expect("by a fast clock that is trusted", true, true)
		c.restart(minute, 0, true)
		c.expect("after its correction", false, false)
		vouch()
		c.expect("once somebody vouches for it", true, true)
	}
	must(t, os.WriteFile(c.file, []byte("damaged"), 0o600))
	c.clock.start(c.clock.machine, system{}, c.file)
	c.expect("with a damaged file", true, true)
}

// Within one boot, whatever is done to the clock for less than an hour, and however often the server
// restarts, a record never looks older than it is.
func TestNoRecordAgesByAWrongClock(t *testing.T) {
	file := filepath.Join(t.TempDir(), ".clock")
	rapid.Check(t, func(r *rapid.T) {
		must(t, unlessMissing(os.Remove(file)))
		c := &computer{t: t, file: file, time: 50 * year}
		c.restart(0, 0, false)
		slowest := core.Ms(0) // the least lead at an arrival
		for range 10 {
			passes := core.Ms(rapid.Int64Range(0, int64(5*minute)).Draw(r, "passes"))
			lead := rapid.SampledFrom([]core.Ms{-year, -2 * hour, -minute, 0, minute, 2 * hour, year}).Draw(r, "lead")
			if rapid.Bool().Draw(r, "restart") {
				c.restart(passes, lead, false)
			} else {
				c.time, c.lead = c.time+passes, lead
			}
			if c.Disk().Admit() == nil {
				slowest = min(slowest, lead)
			}
			if skew := c.Skew(); max(skew, -skew) <= mostSkew && lead > slowest {
				r.Fatalf("records age by a clock with the lead %d, and one arrived at %d", lead, slowest)
			}
		}
	})
}

func TestAWeekWithoutPowerIsUnprovenUntilSomebodyVouchesForIt(t *testing.T) {
	const week = 7 * 24 * hour
	for _, vouch := range []func(*computer){
		func(c *computer) { c.synchronised = true },
		func(c *computer) { must(t, os.Remove(c.file)); must(t, c.clock.save()) },
	} {
		c := newComputer(t)
		c.restart(week, 0, true)
		want := core.Unproven{Lead: week, Since: c.time}
		expect(t, "at the start", c.Disk().Unproven, want)
		c.time += syncWithin
		c.expect("some minutes after the boot", true, true)
		expect(t, "once rewrites have resumed", c.Disk().Unproven, want)
		c.restart(minute, 0, false)
		expect(t, "after a restart", c.Disk().Unproven, want)
		c.restart(10*minute, 0, true)
		expect(t, "after another reboot", c.Disk().Unproven, core.Unproven{Lead: week + 10*minute, Since: c.time})
		vouch(c)
		expect(t, "in the end", c.Disk().Unproven, core.Unproven{})
	}
}

func TestHalfAWriteOfTheClocksFileIsIgnored(t *testing.T) {
	const now, steady = 1_800_000_000_000, 5000
	before := (&reckoning{trusted: now - 999, last: now - 999, jumped: 999}).encode("first", 999)
	after := (&reckoning{trusted: now - 1000, last: now - 1000, rebooted: true}).encode("second", 1000)
	for written := 1; written < len(before); written++ {
		file := filepath.Join(t.TempDir(), "clock")
		if err := os.WriteFile(file, []byte(after[:min(written, len(after))]+before[written:]), 0o600); err != nil {
			t.Fatal(err)
		}
		var c clock
		c.start(machine{now: func() core.Ms { return now }, steady: func() core.Ms { return steady }, boot: "third"}, system{}, file)
		if c.trusted != now-steady {
			t.Errorf("after %d bytes of a write, the clock is %d ms off", written, c.trusted-(now-steady))
		}
	}
}
