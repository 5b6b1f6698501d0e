package roster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/meta"
)

// table is a metastore whose leases never end.
type table struct {
	meta.Database
	rows map[string]core.Row
}

func (t table) Rows(_ context.Context, _ int64, from, end string, _ int) (r core.Reply, _ error) {
	for key, row := range t.rows {
		if from <= key && key < end {
			r.Rows = append(r.Rows, row)
		}
	}
	return r, nil
}

func (t table) put(key, val string) {
	t.rows[key] = core.Row{Version: core.Version{Key: key, Rev: int64(len(t.rows) + 1)}, Val: val}
}

type tableSession struct {
	meta.Session
	of table
}

func (s tableSession) Txn(_ context.Context, writes []core.Write) (core.Reply, error) {
	s.of.put(writes[0].Version.Key, writes[0].Val)
	return core.Reply{Outcome: core.OK}, nil
}

func (t table) start(id, url string) *Roster {
	r := New(Config{ID: id, Meta: t, Session: tableSession{of: t}, Now: func() core.Ms { return 1 }})
	r.Join(context.Background(), func(m *Process) { m.URL = url })
	t.put(keys.Star(id), format.Star{Process: id, URL: url}.Encode())
	time.Sleep(time.Millisecond)
	return r
}

func TestTheServersThatStayReachEachOther(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ids := []string{"a", "b", "c", "d", "e"}[:rapid.IntRange(1, 5).Draw(t, "servers")]
		var all []Process
		for i, id := range ids {
			others := append(slices.Delete(slices.Clone(ids), i, i+1), "gone")
			all = append(all, Process{ID: id, Unreached: rapid.SliceOfN(rapid.SampledFrom(others), 0, 2).Draw(t, id)})
		}
		decide := func() (staying []string) {
			for i, m := range all {
				if preferredRival(m, slices.Delete(slices.Clone(all), i, i+1)) == nil {
					staying = append(staying, m.ID)
				}
			}
			return staying
		}
		staying := decide()
		for i, m := range all {
			if !slices.Contains(staying, m.ID) {
				all[i].Aside = "for a rival"
			} else if slices.ContainsFunc(m.Unreached, func(id string) bool { return slices.Contains(staying, id) }) {
				t.Fatalf("%v stay, and %s does not reach %v", staying, m.ID, m.Unreached)
			}
		}
		if next := decide(); len(staying) == 0 || !slices.Equal(next, staying) {
			t.Fatalf("%v stay, and then %v", staying, next)
		}
	})
}

func TestAFlappingFaultKeepsAProcessAside(t *testing.T) {
	var d Damper
	now, changes, last := time.Unix(1e9, 0), 0, ""
	run := func(seconds int, found string, needed bool) {
		for range seconds {
			now = now.Add(time.Second)
			if next := d.Next(now, found, needed); next != last {
				changes, last = changes+1, next
			}
		}
	}
	run(1, "", false)
	run(2, "a blip", false)
	if changes != 0 {
		t.Error("it has stepped aside for two seconds of trouble")
	}
	for range 20 {
		run(15, "", false)
		run(15, "a fault", false)
	}
	if changes != 5 {
		t.Errorf("it has changed %d times, and should stay aside after its second return", changes)
	}
	if run(3, "", true); last != "" {
		t.Error("it stays aside although nobody else works")
	}
}

func TestOnlyLastingFailuresAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Roster
		for i, phase := range []struct {
			seconds, served, failed int
			reported                bool
		}{{30, 100, 0, false}, {5, 60, 40, false}, {60, 100, 0, false}, {15, 100, 1, true}, {60, 0, 0, false}, {1, 0, 1, true}} {
			for range phase.seconds {
				time.Sleep(time.Second)
				for range phase.served {
					r.CountServed()
				}
				for range phase.failed {
					r.CountFailure(errors.New("the \x1b[2J cause"))
				}
			}
			_, failures := r.outcomes.summary()
			problems := fmt.Sprint(Problems([]Process{{Failures: failures}}, 0))
			if strings.Contains(problems, "cause") != phase.reported || strings.Contains(problems, "\x1b") {
				t.Errorf("after phase %d: %q", i, problems)
			}
		}
	})
}
