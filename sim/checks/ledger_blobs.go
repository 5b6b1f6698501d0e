package checks

import (
	"nova/core/format"
	"nova/core/law"
	"nova/sim"
)

// SkipTo passes over the numbers of blobs that a record does not have any more, so that the
// other blobs keep their numbers and bytes.
func (l *Ledger) SkipTo(blob uint64) {
	for uint64(len(l.chunks))+1 < blob {
		l.chunks = append(l.chunks, &Chunk{Blob: uint64(len(l.chunks) + 1)})
	}
}

// ReadTwice judges that no chunk of a stream reads more often than it was submitted. Chunks of
// a byte or two may be equal by chance, so equal chunks are counted together.
//
// Deprecated: the scene clients.Nova compares this with the reference model.
func (l *Ledger) ReadTwice(s *sim.Sim, id uint64, got []format.Chunk) {
	type bytes struct {
		crc uint32
		len int64
	}
	left := map[bytes]int{}
	for _, ch := range l.chunks {
		if ch.Stream == id {
			left[bytes{ch.CRC, ch.Len}]++
		}
	}
	for i := range got {
		k := bytes{got[i].CRC, got[i].Len}
		if left[k]--; left[k] < 0 {
			s.BreakLaw(law.Acked, "the chunk [%d, %d) of stream %d, %d bytes with checksum %08x, reads more often than it was submitted", got[i].First, got[i].End(), id, k.len, k.crc)
			return
		}
	}
}
