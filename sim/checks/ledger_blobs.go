package checks

// SkipTo passes over the numbers of blobs that a record does not have any more, so that the
// other blobs keep their numbers and bytes.
func (l *Ledger) SkipTo(blob uint64) {
	for uint64(len(l.chunks))+1 < blob {
		l.chunks = append(l.chunks, &Chunk{Blob: uint64(len(l.chunks) + 1)})
	}
}

// End returns the sequence number after the last acknowledged record of a stream.
func (l *Ledger) End(stream uint64) uint64 {
	acked := l.acked[stream]
	if len(acked) == 0 {
		return 0
	}
	last := acked[len(acked)-1]
	return last.First + uint64(last.Count)
}
