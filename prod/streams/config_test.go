package streams

import (
	"testing"
	"testing/synctest"

	"nova/prod/api"
	"nova/prod/s2"
)

func TestARepeatedRequestIsANoop(t *testing.T) { synctest.Test(t, testARepeatedRequestIsANoop) }
func testARepeatedRequestIsANoop(t *testing.T) {
	s, _ := newFleet(t).service("one")
	for _, again := range []bool{false, true} {
		basin, err := s.CreateBasin(t.Context(), s2.CreateBasin{Basin: "repeated"}, "token")
		must(t, err)
		stream, err := s.CreateStream(t.Context(), "repeated", s2.CreateStream{Stream: "s"}, "token")
		must(t, err)
		if basin.Existed != again || stream.Existed != again {
			t.Errorf("repeated: %t; the basin existed: %t, the stream: %t", again, basin.Existed, stream.Existed)
		}
	}
	setsNothing := s2.BasinConfig{DefaultStreamConfig: &s2.StreamConfig{Timestamping: &s2.Timestamping{}}}
	if _, made, err := s.EnsureBasin(t.Context(), "repeated", s2.EnsureBasin{Config: &setsNothing}); err != nil || made != api.Noop {
		t.Errorf("an ensure with empty defaults: %s, %v", made, err)
	}
}

func TestAChangeKeepsAConcurrentChangeOfAnotherField(t *testing.T) {
	synctest.Test(t, testAChangeKeepsAConcurrentChangeOfAnotherField)
}

func testAChangeKeepsAConcurrentChangeOfAnotherField(t *testing.T) {
	f := newFleet(t)
	s, _ := f.service("one")
	f.create(s, "s", onEmpty(60))
	got, err := s.ChangeStream(t.Context(), api.Address{Basin: basinName, Stream: "s"}, func(c s2.StreamConfig) (s2.StreamConfig, error) {
		_, err := patchStream(t, s, "s", s2.StreamPatch{DeleteOnEmpty: s2.Unset[s2.DeleteOnEmptyPatch]()})
		c.StorageClass = new(s2.Express)
		return c, err
	})
	must(t, err)
	if *got.StorageClass != s2.Express || got.DeleteOnEmpty.MinAgeSecs != 0 {
		t.Errorf("class %s, delete-on-empty %d; want both changes", *got.StorageClass, got.DeleteOnEmpty.MinAgeSecs)
	}
}

func TestAnEncryptedStreamTakesNoPlaintext(t *testing.T) {
	synctest.Test(t, testAnEncryptedStreamTakesNoPlaintext)
}
func testAnEncryptedStreamTakesNoPlaintext(t *testing.T) {
	f := newFleet(t)
	s, _ := f.service("one")
	encrypted := s2.EnsureBasin{Config: &s2.BasinConfig{StreamCipher: new(s2.AES256GCM)}}
	_, _, err := s.EnsureBasin(t.Context(), basinName, encrypted)
	must(t, err)
	f.create(s, "s", s2.StreamConfig{})
	if _, err := f.append(f.open(s, "s", api.ToAppend), text("plaintext that goes around the front")); said(err) != s2.CodeInvalid {
		t.Errorf("an append of plaintext: %v", err)
	}
}
