package daemon

import (
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
)

// The cluster has the standard buckets a, b and c, and has lost its home a. So b becomes the home.
func TestAServerNamesTheSuccessorOfALostHomeFirst(t *testing.T) {
	for _, c := range []struct {
		name    string
		home    core.Store // in the newest backup
		given   []string
		refusal string
	}{
		{"the successor is first", "a", []string{"b", "c"}, ""},
		{"the lost home is first", "a", []string{"a", "b", "c"}, "--lost-bucket names a"},
		{"another is first", "a", []string{"c", "b"}, "makes bucket b the home"},
		{"the successor is first at a second attempt", "b", []string{"b", "c"}, ""},
		{"the lost home is first at a second attempt", "b", []string{"a", "b", "c"}, "--lost-bucket names a"},
		{"another is first at a second attempt", "b", []string{"c", "b"}, "keeps its settled objects in bucket b"},
	} {
		t.Run(c.name, func(t *testing.T) {
			config := Config{Dials: Brisk()}
			config.Buckets[core.Standard] = c.given
			r := Restored{membership: format.Membership{Stores: []core.Store{"a", "b", "c"}, Agreement: format.AgreementOf(&config.Dials)}.WithHome(c.home)}
			r.Buckets[core.Standard] = []string{"b", "c"}
			var o RestoreOptions
			o.Lost = []core.Store{"a"}
			err := r.checkForServer(&config, &o)
			if (err == nil) != (c.refusal == "") || (err != nil && !strings.Contains(err.Error(), c.refusal)) {
				t.Errorf("got %v, want the refusal %q", err, c.refusal)
			}
		})
	}
}
