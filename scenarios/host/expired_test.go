package host

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"nova/core"
	"nova/internal/testkit/tier"
	"nova/prod/api"
	"nova/prod/cluster"
	"nova/prod/s2"
	"nova/prod/star"
	"nova/prod/star/records"
	"nova/prod/streams"
)

const (
	shortPolicy = 10 // seconds
	// pastPolicy is the age from which no read may return a record.
	pastPolicy = shortPolicy*time.Second*21/20 + time.Second
)

// withExpiringRecords runs a test on the stream "s", which has two absorbed records. The metastore
// is full, so retention trims nothing, and later records stay unabsorbed.
func withExpiringRecords(t *testing.T, moreSkew core.Ms, test func(r *run, u *caller)) {
	bubble(t, 1, func(l Life) Report {
		l.Dials = func(d *core.Dials) {
			d.Skew += moreSkew
			d.RequestLife += 2 * moreSkew
			d.OrphanGrace += 2 * moreSkew
			d.ReadGrace += 4 * moreSkew
			d.PlanTTL += moreSkew
			d.FarAhead += 16 * moreSkew
		}
		r := l.begin()
		u := r.caller()
		stream := u.c.Stream(basin, "s")
		if err := stream.Create(context.Background(), s2.StreamConfig{RetentionPolicy: &s2.RetentionPolicy{AgeSecs: shortPolicy}}); err != nil {
			t.Fatal(err)
		}
		backdated := batch("one", "two") // Records expire by their arrival, and not by these timestamps.
		backdated.Records[0].Timestamp, backdated.Records[1].Timestamp = new(uint64(1)), new(uint64(1))
		if _, err := stream.Append(context.Background(), backdated); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		r.s.space(false)
		test(r, u)
		r.s.space(true)
		u.done()
		return r.end(nil)
	})
}

// Spec RT4.
func TestReadsHideExpiredRecords(t *testing.T) {
	tier.Computing(t)
	for _, starLives := range []bool{true, false} {
		withExpiringRecords(t, 0, func(r *run, u *caller) {
			ctx := context.Background()
			if _, err := u.c.Stream(basin, "s").Append(ctx, batch("three")); err != nil {
				t.Fatal(err)
			}
			tooOld := time.After(pastPolicy)
			expect := func(want ...string) {
				var got []string
				for record, err := range u.c.Stream(basin, "s").Read(ctx) {
					if err != nil {
						t.Errorf("star lives: %v: %v", starLives, err)
					}
					got = append(got, string(record.Body))
				}
				if !slices.Equal(got, want) {
					t.Errorf("star lives: %v: read %q, want %q", starLives, got, want)
				}
			}
			if !starLives {
				r.die(u.at, starKilled)
			}
			time.Sleep(time.Second)
			expect("one", "two", "three")
			<-tooOld
			expect()
		})
	}
}

// withReader adds a session whose clock the test can set ahead.
func withReader(t *testing.T, moreSkew core.Ms, test func(r *run, session *star.Session, id uint64, ahead *atomic.Int64)) {
	withExpiringRecords(t, moreSkew, func(r *run, _ *caller) {
		r.s.space(true)
		ctx, config := context.Background(), r.config(&process{name: "reader"})
		var ahead atomic.Int64
		config.Clock = func() core.Ms { return now() + core.Ms(ahead.Load()) }
		config.S3.Now = config.Clock
		c, err := cluster.Open(ctx, config)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		session, err := star.NewSession(c, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = session.Close(ctx) }()
		var id uint64
		r.s.locked(func() { id = r.told.id("s") })
		test(r, session, id, &ahead)
	})
}

func TestASlowReaderSeesALongerPolicy(t *testing.T) {
	tier.Computing(t)
	withReader(t, 0, func(_ *run, session *star.Session, id uint64, _ *atomic.Int64) {
		ctx, service := context.Background(), streams.New(session, nil)
		next, err := session.Read(ctx, id, 0, 0, func(*records.Record) error {
			_, err := service.ChangeStream(ctx, api.Address{Basin: basin, Stream: "s"}, func(c s2.StreamConfig) (s2.StreamConfig, error) {
				c.RetentionPolicy = &s2.RetentionPolicy{AgeSecs: 3600}
				return c, nil
			})
			time.Sleep(pastPolicy)
			return err
		})
		if next != 2 || err != nil {
			t.Errorf("the reader has come to %d: %v", next, err)
		}
	})
}

func TestExpiryMeetsASlowReaderAndAWrongClock(t *testing.T) {
	tier.Computing(t)
	withReader(t, 14_000, func(_ *run, session *star.Session, id uint64, ahead *atomic.Int64) {
		ctx := context.Background()
		slowly := func(*records.Record) error {
			time.Sleep(pastPolicy)
			return nil
		}

		ahead.Store(time.Minute.Milliseconds())
		if _, err := session.Read(ctx, id, 0, 0, slowly); !says(err, "set the clocks") {
			t.Errorf("by a clock that is ahead: %v", err)
		}
		ahead.Store(pastPolicy.Milliseconds())
		if next, err := session.Read(ctx, id, 0, 0, func(*records.Record) error { return nil }); next != 2 || err != nil {
			t.Errorf("with an allowed lead, a reader has come to %d: %v", next, err)
		}
		ahead.Store(0)
		next, err := session.Read(ctx, id, 0, 0, slowly)
		if trimmed, ok := errors.AsType[*star.Trimmed](err); !ok || next != 1 || trimmed.First != 2 {
			t.Errorf("a slow reader has come to %d: %v", next, err)
		}
	})
}

// The first read leaves the chunks in the cache.
func TestAPageThatIsReadAgainHidesExpiredRecords(t *testing.T) {
	tier.Computing(t)
	withReader(t, 7_000, func(r *run, session *star.Session, id uint64, _ *atomic.Int64) {
		r.s.space(false)
		defer r.s.space(true)
		for _, want := range []int{2, 0} {
			time.Sleep(pastPolicy / 2)
			got := 0
			_, err := session.ReadPage(context.Background(), id, 0, 2, star.Page{Records: 2}, func(*records.Record) error {
				got++
				return nil
			})
			if _, expired := errors.AsType[*star.Trimmed](err); got != want || expired != (want == 0) {
				t.Errorf("%d records, want %d: %v", got, want, err)
			}
		}
	})
}
