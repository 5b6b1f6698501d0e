package streams

import (
	"crypto/sha256"
	"fmt"
	"testing"
	"testing/synctest"

	"golang.org/x/sync/errgroup"

	"nova/prod/api"
	"nova/prod/s2"
)

// Spec RT14.
func TestCreatesThatShareABasinFollowItsChanges(t *testing.T) {
	synctest.Test(t, testCreatesThatShareABasinFollowItsChanges)
}

func testCreatesThatShareABasinFollowItsChanges(t *testing.T) {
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
				at := api.Address{Basin: basinName, Stream: fmt.Sprint(clients, "/", i)}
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
	f.create(s, "own", s2.StreamConfig{RetentionPolicy: &s2.RetentionPolicy{AgeSecs: 77}})
	for name, age := range map[string]uint64{"own": 77, "1/0": 1001} { // Neither follows the current default.
		c, err := other.StreamConfig(t.Context(), api.Address{Basin: basinName, Stream: name})
		if err != nil || c.RetentionPolicy.AgeSecs != age {
			t.Errorf("%s has %+v, want the age %d: %v", name, c.RetentionPolicy, age, err)
		}
	}
	ensured, cleared := api.Address{Basin: basinName, Stream: "own"}, api.Address{Basin: basinName, Stream: "1/0"}
	_, _, err := other.EnsureStream(t.Context(), ensured, s2.StreamConfig{})
	must(t, err)
	_, err = other.ChangeStream(t.Context(), cleared, func(c s2.StreamConfig) (s2.StreamConfig, error) {
		c.RetentionPolicy = nil
		return c, nil
	})
	must(t, err)
	for _, at := range []api.Address{ensured, cleared} {
		if c, err := other.StreamConfig(t.Context(), at); err != nil || c.RetentionPolicy.AgeSecs != 1020 {
			t.Errorf("%s has %+v, want the basin's age: %v", at.Stream, c.RetentionPolicy, err)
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

func TestARepeatedCreateIsKnownByWhatItsConfigurationMeans(t *testing.T) {
	synctest.Test(t, testARepeatedCreateIsKnownByWhatItsConfigurationMeans)
}

func testARepeatedCreateIsKnownByWhatItsConfigurationMeans(t *testing.T) {
	s, _ := newFleet(t).service("one")
	nothing := &s2.StreamConfig{Timestamping: &s2.Timestamping{}}
	for i, c := range []*s2.StreamConfig{{}, nil, nothing} {
		if info, err := s.CreateStream(t.Context(), basinName, s2.CreateStream{Stream: "x", Config: c}, "token"); err != nil || info.Existed != (i > 0) {
			t.Errorf("stream, create %d: %+v, %v", i, info, err)
		}
	}
	for i, c := range []*s2.BasinConfig{{}, nil, {DefaultStreamConfig: nothing}} {
		if info, err := s.CreateBasin(t.Context(), s2.CreateBasin{Basin: "repeated", EnsureBasin: s2.EnsureBasin{Config: c}}, "token"); err != nil || info.Existed != (i > 0) {
			t.Errorf("basin, create %d: %+v, %v", i, info, err)
		}
	}
	if _, err := s.CreateStream(t.Context(), basinName, s2.CreateStream{Stream: "x", Config: &s2.StreamConfig{StorageClass: new(s2.Express)}}, "token"); said(err) != s2.CodeExists {
		t.Errorf("with another configuration: %v", err)
	}
	stored := sha256.Sum256([]byte("token\n" + `{"storage_class":null,"retention_policy":null,"timestamping":null,"delete_on_empty":null}`))
	if !nameRequest("token", &s2.StreamConfig{}, s2.StreamConfig{}).is(string(stored[:16])) {
		t.Error("the request that release 0.6 has stored is not known")
	}
}
