package host

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"nova/core"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
)

// etcd takes no more rows: what is acknowledged stands in slots, and cannot be absorbed. Its
// star has it all the same. When the star is killed, no other can take the stream over:
// a read finds the records in the chain.
//
// Spec W2: A read brings all that was acknowledged, absorbed or not. If it cannot, it says so
func TestAReadLeavesNothingOut(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		ctx := context.Background()
		r := l.begin()
		u, s := r.caller(), &stream{number: 0, class: core.Standard}
		u.create(ctx, s)
		name := s.name()
		if _, err := u.c.Stream(basin, name).Append(ctx, batch("one")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		r.s.space(false)
		if _, err := u.c.Stream(basin, name).Append(ctx, batch("two", "three")); err != nil {
			t.Fatal(err)
		}
		var got []string
		read := func() (failed error) {
			got = nil
			for rec, err := range u.c.Stream(basin, name).Read(ctx) {
				if failed = err; err == nil {
					got = append(got, string(rec.Body))
				}
			}
			return failed
		}
		if err := read(); err != nil || len(got) != 3 {
			t.Errorf("three records are acknowledged, a read brought %q, and said: %v", got, err)
		}
		r.die(u.at, starKilled)
		time.Sleep(time.Second)
		if err := read(); err != nil || len(got) != 3 {
			t.Errorf("two records stand in a dead star's slot, a read brought %q, and said: %v", got, err)
		}
		r.s.space(true)
		if err := read(); err != nil || len(got) != 3 {
			t.Errorf("when there is space again, a read brings %q, and says: %v", got, err)
		}
		u.done()
		return r.end(nil)
	})
}

// One line is refused, and those before it are in.
//
// Spec W5: After a line that is refused, the answer says how many are in before it
func TestARefusedLineHidesNothing(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		ctx := context.Background()
		r := l.begin()
		u, s := r.caller(), &stream{number: 0, class: core.Standard}
		u.create(ctx, s)
		name := s.name()
		a, err := u.appendLines(ctx, name, `{"body":"one"}`+"\n"+`{"body":"two"}`+"\n{\n"+`{"body":"four"}`)
		if !isCode(err, s2.CodeBadJSON) || a.Records == nil || *a.Records != 2 || a.Undecided != 0 || a.Start.SeqNum != 0 || a.End.SeqNum != 2 {
			t.Errorf("two lines are in before one that is no record, and the answer is %+v, %v", a, err)
		}
		u.done()
		return r.end(nil)
	})
}

// The store takes a slot and never answers, and then its star ends. The record may be in.
//
// Spec W6: An append that the store has not answered is not acknowledged, and its client is told that
// its records may be in
func TestARecordWithoutAnAnswerMayBeIn(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		ctx := context.Background()
		r := l.begin()
		u, s := r.caller(), &stream{number: 0, class: core.Standard}
		u.create(ctx, s)
		name := s.name()
		if _, err := u.c.Stream(basin, name).Append(ctx, batch("one")); err != nil {
			t.Fatal(err)
		}
		r.net.begin(storeHung, time.Minute)
		var end sync.WaitGroup
		end.Go(func() {
			if _, err := u.c.Stream(basin, name).Append(ctx, batch("two")); !errors.Is(err, client.ErrUndecided) {
				t.Errorf("the store never answered, and the client was told: %v", err)
			}
		})
		time.Sleep(40 * time.Second)
		u.at.star.Load().Kill()
		end.Wait()
		time.Sleep(time.Minute)
		u.done()
		return r.end(nil)
	})
}
