package streams

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"nova/core"
	"nova/prod/api"
	"nova/prod/s2"
)

// Reads, seeks and trims do not wait for the absorb, also where the star has kept no record's bytes.
func TestRequestsDoNotWaitForTheAbsorb(t *testing.T) {
	synctest.Test(t, testRequestsDoNotWaitForTheAbsorb)
}

func testRequestsDoNotWaitForTheAbsorb(t *testing.T) {
	f := newFleet(t, func(d *core.Dials) { d.AbsorbEvery = 600_000 })
	f.cluster.Memory.Recent = 1
	s, star := f.service("a")
	f.create(s, "s", s2.StreamConfig{})
	var want []string
	for i := range 20 {
		want = append(want, fmt.Sprint(i))
		f.mustAppend(f.open(s, "s", api.ToAppend), dated(want[i], uint64(100+i/2)))
	}
	reader := f.open(s, "s", api.ToRead)
	star.Leave(reader.(*stream).known.id) // A late refusal of an earlier request.
	if got := f.read(reader, 0); !slices.Equal(got, want) {
		t.Errorf("read %q", got)
	}
	for timestamp, want := range map[uint64]uint64{0: 0, 100: 0, 101: 2, 107: 14, 200: 20} {
		if got, err := f.open(s, "s", api.ToRead).Seek(t.Context(), timestamp); got != want || err != nil {
			t.Errorf("time %d begins at %d, want %d: %v", timestamp, got, want, err)
		}
	}
	f.mustAppend(f.open(s, "s", api.ToAppend), trimRecord(15))
	if got := f.read(f.open(s, "s", api.ToRead), 0); len(got) != 6 || !slices.Equal(got[:5], want[15:]) {
		t.Errorf("after the trim: %q", got)
	}
	if info, err := s.Session.Info(t.Context(), reader.(*stream).known.id); err != nil || info.End != 0 {
		t.Errorf("something was absorbed: %+v, %v", info, err)
	}
}
