package releases

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
)

const positionsFile = "positions"

// work runs a worker on one stream, with a directory's file of positions. It returns the numbers of the records
// that the worker has delivered.
func (d *dev) work(s *stream, dir string) (delivered []int) {
	worker := d.stream(d.nova, "", "read", "--prefix", s.Name, "--positions", filepath.Join(dir, positionsFile), "--json", "--exec", "cat")
	for line := range strings.Lines(output(d.t, worker)) {
		var r struct {
			SeqNum int `json:"seq_num"`
		}
		must(d.t, json.Unmarshal([]byte(line), &r))
		delivered = append(delivered, r.SeqNum)
	}
	return delivered
}

// workOn leaves a file of positions at the end of a stream.
func (w *writer) workOn(s *stream, dir string) {
	w.Handled = len(w.work(s, dir))
	if w.Handled != len(s.Records) {
		w.t.Fatalf("the worker has handled %d of %d records", w.Handled, len(s.Records))
	}
}

// checkWorkerContinues requires that a worker delivers exactly the records that the release's worker has left.
func (d *dev) checkWorkerContinues(m *manifest, dir string) {
	var want []int
	for seq := m.Handled; seq < len(m.Streams[0].Records); seq++ {
		want = append(want, seq)
	}
	if got := d.work(m.Streams[0], dir); len(want) == 0 || !slices.Equal(got, want) {
		d.t.Errorf("the worker delivers the records %v, want %v", got, want)
	}
}
