package s2

// StartOfLastData returns where a read must begin to get the last n records before end that are not
// commands. scan visits the records of [from, end) that are not trimmed, in order.
func StartOfLastData(end, n uint64, scan func(from, end uint64, visit func(*SequencedRecord)) error) (uint64, error) {
	// The window grows, so that a long run of commands needs few scans.
	for window := uint64(2); n > 0; window = min(2*window, MaxBatchRecords) {
		if n >= end {
			return 0, nil
		}
		from := end - min(end, max(n, window))
		var seen, data uint64
		var first []uint64 // the sequence numbers of the first data records
		if err := scan(from, end, func(r *SequencedRecord) {
			if seen++; r.isCommand() {
				return
			}
			if data++; data <= window {
				first = append(first, r.SeqNum)
			}
		}); err != nil {
			return 0, err
		}
		if data >= n {
			return first[data-n], nil
		}
		if seen < end-from { // The rest is trimmed.
			return end - seen, nil
		}
		end, n = from, n-data
	}
	return end, nil
}
