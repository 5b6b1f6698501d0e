package oracle

import (
	"nova/core/keys"
	"nova/core/law"
	"nova/core/serve"
	"nova/sim"
)

// tombstone is a deleted stream, and the version of its notice right after the deletion.
type tombstone struct {
	stream  uint64
	version int64
}

func (o *Oracle) noteTombstone(id uint64) {
	o.tombstones = append(o.tombstones, tombstone{id, 1 + o.row(keys.Notice(id)).Rev})
}

// CheckVersions judges a star after a turn. While a notice has the version that the star remembers,
// the star takes the stream for live without a read. So that version must be older than a deletion.
func (o *Oracle) CheckVersions(p *sim.Proc, star *serve.Star) {
	for _, t := range o.tombstones {
		if v := star.NoticeVersion(t.stream); v >= t.version {
			o.sim.BreakLaw(law.Acked, "%s remembers stream %d as live at version %d of its notice; it was deleted at version %d", p.Name, t.stream, v, t.version)
		}
	}
}
