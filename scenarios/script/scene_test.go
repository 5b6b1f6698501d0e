package script

import (
	"errors"
	"testing"
)

func TestASceneHasTheNewestFormatUnlessAsked(t *testing.T) {
	const claims, leases = "expect rows writer/ 1\nopen a b/n\nexpect rows lease/ 0", "expect rows writer/ 0\nopen a b/n\nexpect rows lease/ 1"
	for scene, want := range map[string]string{"": claims, "notices": claims, "format=2": claims, "format=1": leases} {
		t.Run(scene, func(t *testing.T) { (&stage{scene: scene, setup: "star a\ncreate b/n\n" + want}).playSetup(t) })
	}
	for _, bad := range []string{"format", "format=0", "format=99", "format=new"} {
		if _, err := New().Do("scene", []string{bad}, nil); !errors.Is(err, ErrScript) {
			t.Errorf("scene %s: %v", bad, err)
		}
	}
}
