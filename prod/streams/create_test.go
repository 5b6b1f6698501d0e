package streams

import (
	"fmt"
	"testing"

	"golang.org/x/sync/errgroup"

	"nova/prod/front"
	"nova/prod/s2"
)

func TestCreatesThatShareABasinFollowItsChanges(t *testing.T) {
	f := newFleet(t)
	s, _ := f.service("one")
	other, _ := f.service("two")
	s.creating.active.Add(1) // As under a load that never pauses.
	f.create(s, "first", s2.StreamConfig{})
	for _, clients := range []int{1, 20} {
		age := uint64(1000 + clients)
		if _, err := other.ChangeBasin(t.Context(), basinName, func(c s2.BasinConfig) (s2.BasinConfig, error) {
			c.DefaultStreamConfig = &s2.StreamConfig{RetentionPolicy: &s2.RetentionPolicy{AgeSecs: age}}
			return c, nil
		}); err != nil {
			t.Fatal(err)
		}
		var group errgroup.Group
		for i := range clients {
			group.Go(func() error {
				at := front.Address{Basin: basinName, Stream: fmt.Sprint(clients, "/", i)}
				if _, err := s.CreateStream(t.Context(), basinName, s2.CreateStream{Stream: at.Stream}, ""); err != nil {
					return err
				}
				c, err := other.StreamConfig(t.Context(), at)
				if err == nil && c.RetentionPolicy.AgeSecs != age {
					err = fmt.Errorf("%s has %+v, want the age %d", at.Stream, c.RetentionPolicy, age)
				}
				return err
			})
		}
		if err := group.Wait(); err != nil {
			t.Fatal(err)
		}
	}
	if err := other.DeleteBasin(t.Context(), basinName); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"first", "late"} {
		if _, err := s.CreateStream(t.Context(), basinName, s2.CreateStream{Stream: name}, ""); said(err) != s2.CodeBasinDeletionPending {
			t.Errorf("stream %s in a deleted basin: %v", name, err)
		}
	}
}
