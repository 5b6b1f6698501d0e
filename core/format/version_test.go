package format

import (
	"reflect"
	"testing"
)

func TestTheClusterRowCarriesItsFormat(t *testing.T) {
	for _, u := range []Upgrade{{}, {To: 2}, {To: 2, Unfinished: true}, {To: 31}} {
		want := Membership{Cluster: Cluster{ID: "i", Name: "n (format 7)"}, Agreement: Agreement{OrphanGrace: 5}, Upgrade: u}
		if got, err := DecodeMembership(want.Encode()); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%+v decodes as %+v, %v", u, got.Upgrade, err)
		}
	}
	// What a release of format 1 sees.
	old := Membership{Cluster: Cluster{ID: "i", Name: "n (format 2: upgrade nova; this release is too old for the cluster, whatever its flags)"}, Agreement: Agreement{OrphanGrace: -5}}
	now := Membership{Cluster: Cluster{ID: "i", Name: "n"}, Agreement: Agreement{OrphanGrace: 5}, Upgrade: Upgrade{To: Format2}}
	if old.Encode() != now.Encode() {
		t.Errorf("the row of format 2 is %q", now.Encode())
	}
}
