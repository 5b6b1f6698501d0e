package scrub

import (
	"nova/core"
	"nova/core/format"
)

// betweenLooks is how often a part saves its position and checks its findings again, and how long a process
// waits before it first scrubs. That is 15 minutes in production.
func betweenLooks(d *core.Dials) core.Ms { return max(d.ScrubEvery/576, 5*d.PollEvery) }

// restAfter is how long a part rests after some work. A new pass rests 256 times as long as it works, so it
// leaves the stores to clients, and slows down when they do. The factor halves with each sixteenth of the
// interval that the pass has lasted, so a large cluster is still scrubbed in time.
func restAfter(d *core.Dials, work, passAge core.Ms) core.Ms {
	const halvings = 8
	halved := min(max(16*passAge/d.ScrubEvery, 0), halvings)
	return min(max(work, 1)<<(halvings-halved), betweenLooks(d))
}

// nextPass is when a part that is not running begins its next pass. It does so at once if all listed findings
// are gone and there were more, or if a clock that was ahead has dated the last pass.
func nextPass(d *core.Dials, p *format.ScrubProgress, now core.Ms) core.Ms {
	onlyUnlisted := p.Unlisted > 0 && len(p.Findings) == 0
	if p.Current.Began == 0 || p.Current.Began > now+d.Skew || onlyUnlisted {
		return now
	}
	return p.Current.Began + d.ScrubEvery
}

// hasSpentBudget reports whether a pass has read enough of a bucket: 8 kB for each second of the interval,
// which is 4 GB in production. Each object costs 256 KiB more, so that the requests are bounded too.
func hasSpentBudget(d *core.Dials, pass format.ScrubPass) bool {
	const bytesPerMs, perObject = 8, 256 << 10
	return pass.Bytes+pass.Objects*perObject >= bytesPerMs*int64(d.ScrubEvery)
}

// hasPassed reports whether some time has passed since an earlier one, or the clock has gone back.
func hasPassed(since, span, now core.Ms) bool { return now >= since+span || now < since }
