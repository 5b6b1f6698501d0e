package host

import (
	"fmt"

	"nova/internal/shipped"
	"nova/internal/testkit/memstores"
	"nova/prod/cluster"
)

// engine is what a run's metastore behaves like, and what its servers are told about it.
type engine struct {
	// pebble refuses the revisions that prod/meta/pebble would not keep. Any kind of run may have it, since
	// all kinds run the same readers.
	pebble bool
	// embedded tells the servers of nova serve --data that the metastore runs in their process.
	embedded bool
}

// The seeds are in blocks of embeddedBlock, and every third block leaves out engine.embedded, beginning with the first.
// A server's leases are then as short as in other runs, so that faults end them.
const embeddedBlock = 500

func drawEngine(seed uint64, s *shape) engine {
	embedded := (s.directory || s.takesOver) && seed/embeddedBlock%3 > 0
	return engine{pebble: embedded || newRand(seed, 60).IntN(3) > 0, embedded: embedded}
}

// describe does to a server's configuration what nova serve --data does.
func (e engine) describe(c *cluster.Config, takesOver bool) {
	const memoryMiB = 1024
	if !e.embedded {
		return
	}
	c.EmbedsMetastore = true
	if takesOver {
		c.MostWaitingRows = shipped.TakeOverWaitingRows(memoryMiB)
	}
}

// keepOnlyNamedRevisions makes all metastores of a run refuse other old revisions. They share the set, because a
// run moves a metastore from one address to another.
func (s *stores) keepOnlyNamedRevisions() { s.named = memstores.NewNamedRevisions(s.say) }

// describeEngine says what a run has drawn, and how often its readers have needed an old revision.
func (r *run) describeEngine() (text string) {
	text = fmt.Sprintf("%+v", r.engine)
	if n := r.s.named; n != nil {
		r.s.locked(func() {
			text += fmt.Sprintf(", pages at old revisions: %d of backups, %d others", n.OldBackupPages, n.OldPages)
		})
	}
	return text
}
