package duty

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// wakeUp is the retention duty's work for a marker of plan.ArmWake: it makes the marker of the
// stream's policy ripe, if that sleeps.
type wakeUp struct {
	task
	step    wakeStep
	stream  row[format.Stream]
	sleeper row[format.RetentionMarker] // Rev 0: none
}

type wakeStep uint8

const (
	wakeReadStream wakeStep = iota
	wakeReadSleeper
	wakeResolve
)

func (d *wakeUp) run(t core.Turn, e *core.Env, due *Due, id uint64) core.Verdict {
	for {
		switch core.AtStep(&t, d.step) {
		case wakeReadStream:
			stream, v := lookup(&d.task, t, keys.Stream(id), format.DecodeStream)
			if v != core.Done {
				return v
			}
			d.stream, d.step = stream, wakeResolve
			if stream.Rev != 0 && !stream.Val.Deleted {
				// A marker that is due sooner needs no waking, and a faster clock may have renewed it.
				d.sleeper.Key = plan.SleepingMarker(&e.Dials, id, &stream.Val, t.Now+e.Dials.RequestLife)
				d.step = wakeReadSleeper
			}
		case wakeReadSleeper:
			sleeper, v := lookup(&d.task, t, d.sleeper.Key, format.DecodeRetentionMarker)
			if v != core.Done {
				return v
			}
			d.sleeper, d.step = sleeper, wakeResolve
		case wakeResolve:
			return d.do(t, func() core.Op { return due.Resolve(d.ripen(t.Now, e, id)...) })
		}
	}
}

func (d *wakeUp) ripen(now core.Ms, e *core.Env, id uint64) []core.Write {
	if d.sleeper.Rev == 0 || d.sleeper.Val.Policy != d.stream.Val.Policy {
		return nil
	}
	ripe := keys.DueRetention(keys.ShardOfStream(id, e.Dials.Shards), now+1, id)
	marker := format.RetentionMarker{Policy: d.stream.Val.Policy}
	compares := []core.Write{core.If(d.stream.Version), core.If(d.sleeper.Version)}
	return reschedule(compares, d.sleeper.Key, ripe, marker.Encode())
}
