package fleet

import (
	"context"
	"fmt"
	"regexp"
	"strconv"

	"nova/internal/testkit/bodies"
	"nova/prod/client"
)

// Place is where a record is.
type Place struct {
	Stream string
	SeqNum uint64
}

// Unread is a record that could not be read.
type Unread struct {
	Append int // its number in the load; -1: it was not acknowledged
	Err    error
}

var loadRecord = regexp.MustCompile(fmt.Sprintf("0{%d}[1-9][0-9]*", recordBytes-10))

// AppendsIn returns the numbers of the appends whose records some bytes hold, except the first.
func AppendsIn(content []byte) (appends []int) {
	content = []byte(bodies.Expanded(string(content)))
	for _, at := range loadRecord.FindAllIndex(content, -1) {
		begin := at[0]
		for begin > 0 && content[begin-1] == '0' {
			begin--
		}
		if n, err := strconv.Atoi(string(content[begin:min(at[1], begin+recordBytes)])); err == nil {
			appends = append(appends, n)
		}
	}
	return appends
}

// ReadAround is ReadBack for streams that have lost records: it tries each record through a client,
// and returns those that fail. No sequence number may have been acknowledged twice.
func (l *Load) ReadAround(c *client.Client) (map[Place]Unread, error) {
	unread := map[Place]Unread{}
	return unread, l.eachStream(len(l.streams), func(ctx context.Context, i int) error {
		name := fmt.Sprint("load/", i)
		appendAt, seen := map[uint64]int{}, map[int]bool{}
		tail, err := l.streams[i].Tail(ctx)
		if err != nil {
			return err
		}
		for n, seq := range l.acked[i] {
			if _, twice := appendAt[seq]; twice || seq >= tail.SeqNum {
				return fmt.Errorf("number %d was given out twice, or lies beyond the tail %d", seq, tail.SeqNum)
			}
			appendAt[seq] = n
		}
		for next := uint64(0); next < tail.SeqNum; {
			for r, err := range c.Stream(client.DefaultBasin, name).Read(ctx, client.From(next)) {
				want, acked := appendAt[next]
				if err != nil {
					if !acked {
						want = -1
					}
					l.mu.Lock()
					unread[Place{name, next}] = Unread{want, err}
					l.mu.Unlock()
					next++
					break
				}
				n, err := strconv.Atoi(string(r.Body))
				if err != nil || len(r.Body) != recordBytes || r.SeqNum != next || seen[n] || acked && n != want || !acked && !l.undecided[n] {
					return fmt.Errorf("in place of record %d comes record %d, which is %q", next, r.SeqNum, r.Body)
				}
				seen[n], next = true, next+1
			}
		}
		return nil
	})
}
