// Package verify checks the invariants of core/law on a live metastore and its stores.
package verify

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"sort"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/law"
	"nova/internal/human"
	"nova/internal/remedy"
	"nova/prod/driver"
	"nova/prod/meta"
)

// Cluster is what Verify reads.
type Cluster struct {
	Meta     meta.Database
	Objects  map[core.Store]Bucket // the stores themselves, without caches before them
	Dials    core.Dials
	Stores   core.Stores
	Identity format.Cluster
	Now      func() core.Ms
	Together int64 // weight of what is judged together; 0: see judgedTogether
	// Unwatched, unless nil, gets the settled objects that nothing watches, and the keys of such uploads,
	// some at a time. Those that a restore keeps for good are then among them.
	Unwatched func([]core.Obj) error

	budgets Budgets
}

// Bucket is all that a check reads of a store; see store.Store.
type Bucket interface {
	driver.ObjectStore
	Uploads(ctx context.Context, f func(core.Item)) (more bool, err error)
	Clusters(context.Context) ([]format.Cluster, error)
	Abandoned() (int, error)
	Bucket() string
	Place() string
}

func (c *Cluster) storeNames() []core.Store { return slices.Sorted(maps.Keys(c.Objects)) }

// Standing is what stands in a cluster.
type Standing struct {
	Rows    int64            `json:"rows"`
	Objects int64            `json:"objects"`
	Bytes   int64            `json:"object_bytes"`
	Uploads int64            `json:"uploads"` // unfinished
	Markers map[string]int64 `json:"markers"` // by queue; a schedule row is no marker of its own
	Parked  int64            `json:"parked"`
	Streams int64            `json:"streams"` // tombstones included
}

// countRow counts one row.
func (s *Standing) countRow(key string) {
	s.Rows++
	kind, rest, _ := strings.Cut(key, "/")
	switch kind {
	case "park":
		s.Parked++
	case "stream":
		s.Streams++
	case "due":
		if s.Markers == nil {
			s.Markers = map[string]int64{}
		}
		queue, _, _ := strings.Cut(rest, "/")
		s.Markers[queue]++
	}
}

// Verdict is what Verify found.
type Verdict struct {
	Spell remedy.Speller `json:"-"` // for Print; may be nil

	OK       bool         `json:"ok"`
	Breaches []law.Breach `json:"breaches"`
	// Unlisted counts the breaches beyond the 10,000 that are listed.
	Unlisted int64 `json:"unlisted"`
	// Unwatched counts the breaches that are settled objects or uploads without a watcher.
	Unwatched int64 `json:"unwatched"`
	// Evaluated counts the things on which each law was evaluated. A law that was
	// evaluated on nothing proves nothing.
	Evaluated [law.Laws]int `json:"evaluated"`
	Notes     []string      `json:"notes,omitempty"` // what a person should know, though it breaks no law
	Standing  Standing      `json:"standing"`
	Revision  int64         `json:"revision"`
	Summed    int64         `json:"bytes_read"` // bytes whose checksum was compared
	Looks     int           `json:"looks"`
	Seconds   float64       `json:"seconds"`
}

// Options says how to look.
type Options struct {
	Quick bool          // do not read the chunks' bytes: their checksums are not compared
	Again time.Duration // pause before the next look at a breach; 0 is 2 s
	// BytesPerSecond bounds the reads and requests of the stores; 0 is no bound. The metastore is read
	// a page at a time and without a pause, since it keeps a revision only for minutes.
	BytesPerSecond float64
	Position       *Position // from which the check goes on, and which it keeps up to date; may be nil
	Report         bool      // record the verdict in the metastore
}

// verifyLooks is in how many looks, one after the other, a breach must be seen to count.
const verifyLooks = 3

// Verify holds a live cluster to the laws. It reads the metastore at one revision, and
// lists the stores before and after that: so it sees every object that a row of that
// revision can name. The work that goes on meanwhile can look like a breach. An object that
// was published after the rows were read has no watcher in them, for example. So a breach
// counts only when three looks in a row show it.
//
// Verify sorts what it finds into parts, by stream and by chain, and judges one part after
// the other, some streams or some slots at a time. A part that has passed is left out of later looks.
// So the memory that it needs is bounded by the rows of a part (see lookParts), by the footers of the
// largest stream, by the batch markers of the largest chain, and by 16 bytes for each breach. What does
// not fit goes to a temporary file: about 250 bytes for each object, the rows as they are, and about 120
// bytes for each span.
func (c *Cluster) Verify(ctx context.Context, o Options) (Verdict, error) {
	if o.Again <= 0 {
		o.Again = 2 * time.Second
	}
	if o.Position == nil {
		o.Position = &Position{}
	}
	c.budgets = NewBudgets(o.BytesPerSecond, c.storeNames())
	began := time.Now()
	var v Verdict
	notes, err := c.neighbours(ctx)
	if err != nil {
		return v, fmt.Errorf("verify: %w", err)
	}
	if o.Position.anyPassed() {
		notes = append(notes, "the check was resumed: what had passed before is not counted")
	}
	var earlier []uint64
	for {
		v.Looks++
		l, err := c.lookOnce(ctx, &o, earlier, v.Looks == verifyLooks)
		if err != nil {
			return v, fmt.Errorf("verify: %w", err)
		}
		v.take(l)
		v.Notes, earlier = slices.Concat(notes, l.notes), l.found.hashes
		if v.OK || v.Looks == verifyLooks {
			v.Seconds = time.Since(began).Seconds()
			return v, nil
		}
		select {
		case <-time.After(o.Again):
		case <-ctx.Done():
			return v, fmt.Errorf("verify: %w", ctx.Err())
		}
	}
}

// take makes a look the verdict. Only the first look reads every object, so its counts stay.
func (v *Verdict) take(l *look) {
	if v.Looks == 1 {
		v.Evaluated, v.Summed = l.evaluated, l.checksums.total
	} else {
		l.standing.Objects, l.standing.Bytes = v.Standing.Objects, v.Standing.Bytes
	}
	v.Standing, v.Revision = l.standing, l.revision
	v.OK, v.Breaches = len(l.found.hashes) == 0, append([]law.Breach{}, l.found.listed...)
	v.Unlisted, v.Unwatched = int64(len(l.found.hashes)-len(v.Breaches)), l.found.unwatched
}

// neighbours says which other clusters have keys in the cluster's buckets, and where the store local
// is. It counts abandoned files.
func (c *Cluster) neighbours(ctx context.Context) (notes []string, err error) {
	for _, name := range c.storeNames() {
		s := c.Objects[name]
		if name == "local" { // The name stays the same when a directory moves to a bucket.
			notes = append(notes, "the objects that were checked are those in "+s.Place())
		}
		if files, err := s.Abandoned(); err != nil {
			return nil, err
		} else if files > 0 {
			notes = append(notes, "killed writers have left "+human.Count(files, "temporary file")+", which the server removes within an hour")
		}
		all, err := s.Clusters(ctx)
		if err != nil {
			return nil, err
		}
		for _, other := range all {
			if other != c.Identity {
				notes = append(notes, fmt.Sprintf("bucket %s also holds %s", s.Bucket(), other))
			}
		}
	}
	return notes, nil
}

// footerSums gives the checksums that the objects' own footers name, instead of reading the
// bytes.
func footerSums(s *law.Snapshot) law.Checksum {
	tails := make(map[core.Obj]format.Footer, len(s.Objects))
	for i := range s.Objects {
		o := &s.Objects[i]
		if t, err := format.ParseTail(o.Tail, o.Size); err == nil {
			tails[core.Obj{Store: o.Store, Key: o.Key}] = t.Footer
		}
	}
	return func(o core.Obj, off, n int64) (uint32, bool) {
		f := tails[o]
		k := sort.Search(f.Len(), func(i int) bool { c := f.Chunk(i); return c.Off > off || c.Off == off && !c.Lost() })
		if k == f.Len() || f.Chunk(k).Off != off || f.Chunk(k).Len != n {
			return 0, false
		}
		return f.Chunk(k).CRC, true
	}
}

// Print writes the verdict for people.
func (v *Verdict) Print(w io.Writer) error {
	line := fmt.Sprintf("verify: %s at revision %d, %s, %s, %s, %.1f s\n",
		human.Count(v.Standing.Rows, "row"), v.Revision, human.Count(v.Standing.Objects, "object"),
		human.Count(v.Standing.Uploads, "unfinished upload"), human.Count(v.Looks, "pass"), v.Seconds)
	for _, n := range v.Notes {
		line += "note: " + human.EscapeLine(n) + "\n"
	}
	for _, br := range v.Breaches {
		line += fmt.Sprintf("VIOLATED %s\n", human.EscapeLine(fmt.Sprint(br)))
	}
	if v.Unlisted > 0 {
		line += fmt.Sprintf("verify: %d further violations are not listed\n", v.Unlisted)
	}
	if v.Unwatched > 0 {
		line += "to remove objects and uploads that nothing would ever delete, run " + v.Spell.Command("nova reclaim --dry-run") + ", and then " +
			v.Spell.Command("nova reclaim") + "\n"
	}
	if v.OK {
		line += "verify: every invariant holds\n"
	} else {
		line += fmt.Sprintf("verify: %s\n", human.Count(int64(len(v.Breaches))+v.Unlisted, "violation"))
	}
	_, err := io.WriteString(w, line)
	return err
}
