package usage

import (
	"context"
	"sync"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

const (
	// restPerRow is how long a measurement is reused for each row that it has read. However often a
	// process is asked, it reads at most 1,000 rows a second on average.
	restPerRow = time.Millisecond
	// measureWithin bounds a measurement.
	measureWithin = 5 * time.Minute
	// waitForMeasurement is how long a user waits for a new measurement before getting the last one.
	waitForMeasurement = 2 * time.Second
)

// Stored is the size of each basin that has a stream.
type Stored struct {
	At    time.Time // zero: nothing was measured
	Bytes map[string]int64
	rows  int // that were read
}

// Rows calls f for each row of a range; see daemon.Cluster.Rows.
type Rows func(ctx context.Context, rev int64, from, end string, f func(core.Row) error) (int64, error)

// Measure adds up the chunks and settled objects that the refs of each basin's streams name. It reads
// every stream's row and every ref, and holds 16 bytes for each stream.
func Measure(ctx context.Context, rows Rows) (Stored, error) {
	type stream struct {
		id    uint64
		basin *int64
	}
	var streams []stream // by id, as the refs are
	s, sums := Stored{At: time.Now(), Bytes: map[string]int64{}}, map[string]*int64{}
	from, end := keys.StreamsRange()
	_, err := rows(ctx, 0, from, end, func(r core.Row) error {
		s.rows++
		id, badKey := keys.ParseStream(r.Key)
		row, badValue := format.DecodeStream(r.Val)
		if badKey == nil && badValue == nil && !row.Deleted { // nova verify reports damaged rows.
			if sums[row.Bucket] == nil {
				sums[row.Bucket] = new(int64)
			}
			streams = append(streams, stream{id, sums[row.Bucket]})
		}
		return nil
	})
	if err != nil {
		return s, err
	}
	from, end = keys.RefsRange()
	_, err = rows(ctx, 0, from, end, func(r core.Row) error {
		s.rows++
		id, _, badKey := keys.ParseRef(r.Key)
		for len(streams) > 0 && badKey == nil && streams[0].id < id {
			streams = streams[1:]
		}
		if len(streams) > 0 && badKey == nil && streams[0].id == id {
			*streams[0].basin += refBytes(r.Val)
		}
		return nil
	})
	for basin, sum := range sums {
		s.Bytes[basin] = *sum
	}
	return s, err
}

func refBytes(value string) (bytes int64) {
	ref, err := format.DecodeRef(value)
	if err != nil {
		return 0
	}
	for i := range ref.Spans {
		bytes += ref.Spans[i].Chunk.Len
	}
	for i := range ref.Entries {
		if !ref.Entries[i].Lost {
			bytes += ref.Entries[i].Bytes
		}
	}
	return bytes
}

// Storage keeps a process's last measurement. It measures only when it is asked.
type Storage struct {
	Life    context.Context // of the measurements, which outlive who asked
	Measure func(context.Context) (Stored, error)

	mu        sync.Mutex
	last      Stored
	restUntil time.Time
	running   chan struct{} // closed when the measurement ends; nil: none runs
}

// Recent returns a new measurement if one is allowed and ends soon, and otherwise the last.
func (s *Storage) Recent(ctx context.Context) Stored {
	if done := s.renew(0); done != nil {
		select {
		case <-done:
		case <-ctx.Done():
		case <-time.After(waitForMeasurement):
		}
	}
	return s.latest()
}

func (s *Storage) latest() Stored {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last
}

// renew starts a measurement if the last is older than maxAge and its rest is over. It returns the
// end of the one that runs, or nil.
func (s *Storage) renew(maxAge time.Duration) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running == nil && time.Since(s.last.At) >= maxAge && !time.Now().Before(s.restUntil) {
		s.running = make(chan struct{})
		go s.run()
	}
	return s.running
}

func (s *Storage) run() {
	ctx, cancel := context.WithTimeout(s.Life, measureWithin)
	defer cancel()
	stored, err := s.Measure(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil { // Otherwise the age of the last one shows the failure.
		s.last = stored
	}
	s.restUntil = time.Now().Add(max(time.Second, time.Duration(stored.rows)*restPerRow))
	close(s.running)
	s.running = nil
}
