package demo

import (
	"context"
	"fmt"
	"slices"
	"time"

	"nova/core"
	"nova/internal/retry"
	"nova/internal/shipped"
)

// link is what a probe has found out about the way to a store. The zero value is the embedded S3.
type link struct {
	latency core.Ms // of a small request
	ahead   core.Ms // how far the store's clock is ahead of this machine's
}

const (
	// A store's answers are dated in whole seconds. So the probe spreads its requests over a second
	// or more, and takes the mean of what they show.
	probeRequests, probePause = 9, 125 * time.Millisecond
	probeWithin               = time.Minute
	// dateError is how far that mean can be from the truth.
	dateError core.Ms = 500
	// stall is a pause of the store or of this machine that no probe foresees, and that should end no chain.
	stall core.Ms = 1500
	// slowestUpload is the rate, in bytes a second, for which the times allow.
	slowestUpload = 1 << 20
)

// probe measures the link by listing the folder. It writes nothing, because the bucket's settings, which
// may forbid deletes, have not been checked yet.
func (f *folder) probe(ctx context.Context) (l link, _ error) {
	ctx, cancel := context.WithTimeout(ctx, probeWithin)
	defer cancel()
	var took []core.Ms
	for range probeRequests {
		began := time.Now()
		keys, err := f.list(ctx)
		if err != nil {
			return l, fmt.Errorf("list %s: %w", f.url(), err)
		} else if len(keys) > 0 {
			return l, fmt.Errorf("the store lists %s in the new folder %s: check the store with nova bucket check URL", keys[0], f.url())
		}
		took = append(took, core.Ms(time.Since(began).Milliseconds()))
		ahead, known := f.store.Endpoint().Skew()
		if !known {
			return l, fmt.Errorf("the answers of %s have no date, and auditors delete nothing until they can compare the clocks: check the store and any proxy before it", f.url())
		}
		l.ahead += ahead
		if err := retry.Sleep(ctx, probePause); err != nil {
			return l, err
		}
	}
	slices.Sort(took)
	l.latency, l.ahead = took[len(took)*3/4], l.ahead/probeRequests
	if most := shipped.Dials().Skew; l.offset() > most {
		return l, fmt.Errorf("the store's clock and this machine's differ by %d s, and Nova allows %d s: synchronize both", l.offset()/1000, most/1000)
	}
	return l, nil
}

func (l link) offset() core.Ms { return max(l.ahead, -l.ahead) }

func (l link) String() string {
	clock := "agrees with this machine's"
	switch {
	case l.ahead > dateError:
		clock = fmt.Sprintf("is %.1f s ahead of this machine's", duration(l.offset()).Seconds())
	case l.ahead < -dateError:
		clock = fmt.Sprintf("is %.1f s behind this machine's", duration(l.offset()).Seconds())
	}
	return fmt.Sprintf("The store answers in %d ms, and its clock %s.", l.latency, clock)
}

// stretch lengthens the dials of a cluster on loopback, so that they suit the link and inputs of so many bytes.
func (l link) stretch(d core.Dials, bytes int64) core.Dials {
	// An auditor stops deleting when a single answer's date is too far off. It tolerates 1.5 s more than a
	// Skew of up to 3 s, but 1.5 s less than a greater one.
	apart := l.offset() + dateError
	d.Skew = apart
	if apart > 3000 {
		d.Skew += 3000
	}
	upload := uploadTime(min(bytes, d.OutputCap))
	d.Confirm += 4 * l.latency
	d.Admission += apart + 10*l.latency // The store judges a write's expiry by its own clock.
	d.Service += stall + 5*l.latency + upload
	d.SessionTTL += 2 * stall
	d.RequestLife = d.Admission + d.Service + 2*d.Skew
	d.ReadGrace = 2*d.RequestLife + 100
	d.PlanTTL, d.FooterLife = d.ReadGrace/2, d.ReadGrace/2-d.Skew
	d.OrphanGrace = d.RequestLife + 500 + l.slack()
	d.JobDeadline += 2 * (l.slack() + upload)
	d.BackupEvery += 10 * l.latency
	return d
}

// slack is the time that the link adds to a job of a duty, with a margin.
func (l link) slack() core.Ms { return 20 * l.latency }

// runTime estimates a run and the removal of its folder. The factors are measured. Most of the time goes to
// waiting for read graces, one after the other.
func (l link) runTime(d *core.Dials, bytes int64) time.Duration {
	return duration(12_000 + 3*d.ReadGrace + d.RequestLife + 350*l.latency + uploadTime(bytes))
}

func uploadTime(bytes int64) core.Ms { return core.Ms(bytes * 1000 / slowestUpload) }

func duration(ms core.Ms) time.Duration { return time.Duration(ms) * time.Millisecond }
