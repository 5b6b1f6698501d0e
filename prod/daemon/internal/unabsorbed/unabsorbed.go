// Package unabsorbed finds the end of a stream without its leader and without a write. Reads use
// it while etcd is full, when no star can open a stream or absorb a slot.
package unabsorbed

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
	"nova/core/serve"
	"nova/prod/exec"
)

// Finder reads the slots above the checkpoints of chains.
type Finder struct {
	Driver *exec.Driver

	mu      sync.Mutex
	footers map[string]format.Footer // of committed slots, by key
	bytes   int
}

// footerBytes bounds Finder.footers.
const footerBytes = 8 << 20

// End is where a stream ends, and where its last records are.
type End struct {
	serve.Tail
	Extents []serve.Extent // committed and not absorbed; they touch, and end at Tail.Next
}

var errChanged = errors.New("the stream's chain changed while it was read: try again")

// Find returns an end that is above every record acknowledged before the call, and above no
// record that a settlement could cut off.
func (f *Finder) Find(ctx context.Context, id uint64) (end End, err error) {
	for range 4 {
		if end, err = f.find(ctx, id); !errors.Is(err, errChanged) {
			break
		}
	}
	return end, err
}

func (f *Finder) find(ctx context.Context, id uint64) (End, error) {
	before, err := get(ctx, f, keys.Writer(id), format.DecodeWriter)
	if err != nil || before.Epoch == 0 {
		return End{}, err
	}
	chain := protocol.Chain{Star: before.Star, Epoch: before.Epoch}
	headKey := keys.ChainHead(chain.Star, chain.Epoch)
	head, err := get(ctx, f, headKey, format.DecodeChainHead)
	if err != nil {
		return End{}, err
	}
	// Read after the head, the writer record covers every slot below the checkpoint.
	writer, err := get(ctx, f, keys.Writer(id), format.DecodeWriter)
	end := End{Tail: serve.Tail{Next: writer.End, Timestamp: writer.Timestamp}}
	switch {
	case err != nil:
		return End{}, err
	case writer.Epoch != chain.Epoch:
		return End{}, errChanged
	case head.State != format.ChainOpen && head.State != format.ChainCut:
		return end, nil
	}
	if chain.Const, err = get(ctx, f, keys.ChainConst(chain.Star, chain.Epoch), format.DecodeChainConst); err != nil {
		return End{}, err
	}
	open := head.State == format.ChainOpen
	for slot := head.Checkpoint; open || slot < head.Cut; slot++ {
		footer, err := f.committed(ctx, &chain, slot, open)
		if err != nil {
			return End{}, err
		}
		if footer == "" {
			break
		}
		end.add(id, &chain, slot, footer)
	}
	after, err := get(ctx, f, headKey, format.DecodeChainHead)
	if err == nil && after.State != head.State {
		err = errChanged
	}
	return end, err
}

// add adds the chunks of a slot that continue the stream.
func (e *End) add(id uint64, chain *protocol.Chain, slot uint64, footer format.Footer) {
	for i := range footer.Len() {
		c := footer.Chunk(i)
		if c.Stream != id || c.First != e.Next {
			continue
		}
		x := serve.Extent{First: c.First, Count: uint64(c.Count), Off: c.Off, Len: c.Len, CRC: c.CRC, Timestamp: c.FirstTimestamp}
		for k := range chain.Const.Stores {
			x.At = append(x.At, chain.Slot(k, slot))
		}
		e.Extents, e.Tail = append(e.Extents, x), serve.Tail{Next: c.End(), Timestamp: c.LastTimestamp}
	}
}

// committed returns the footer of a slot, or "" if the slot of an open chain is not in all of its
// stores. Below a cut, one replica is enough.
func (f *Finder) committed(ctx context.Context, chain *protocol.Chain, slot uint64, open bool) (footer format.Footer, err error) {
	key, stores := keys.Slot(chain.Star, chain.Epoch, slot), chain.Const.Stores
	f.mu.Lock()
	footer = f.footers[key]
	f.mu.Unlock()
	if footer != "" {
		return footer, nil
	}
	if open {
		var unavailable error
		for i := range stores {
			if footer, err = f.read(ctx, stores[i:i+1], key); footer == "" && err == nil {
				return "", nil
			}
			unavailable = errors.Join(unavailable, err)
		}
		if unavailable != nil {
			return "", unavailable
		}
	} else if footer, err = f.read(ctx, stores, key); footer == "" {
		return "", errors.Join(fmt.Errorf("slot %s is below its chain's cut and cannot be read", key), err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.bytes += len(key) + len(footer); f.footers == nil || f.bytes > footerBytes {
		f.footers, f.bytes = map[string]format.Footer{}, 0
	}
	f.footers[key] = format.Footer(strings.Clone(string(footer)))
	return footer, nil
}

// slotRead is protocol.ReadSlot as a root machine.
type slotRead struct {
	read    protocol.ReadSlot
	stores  []core.Store
	key     string
	verdict core.Verdict
}

func (m *slotRead) Step(t core.Turn) bool {
	m.verdict = m.read.Step(t, nil, m.stores, m.key, format.FooterWindow{})
	return m.verdict != core.Working
}

// read returns a slot's footer from any of these stores, or "" if all say that it is absent.
func (f *Finder) read(ctx context.Context, stores []core.Store, key string) (format.Footer, error) {
	m := slotRead{stores: stores, key: key}
	if err := f.Driver.Run(ctx, &m); err != nil {
		return "", err
	}
	if m.verdict != core.Done {
		return "", fmt.Errorf("slot %s is unavailable or damaged in %v", key, stores)
	}
	return m.read.Footer, nil
}

// get reads a row. An absent row is the zero value.
func get[T format.Writer | format.ChainHead | format.ChainConst](ctx context.Context, f *Finder, key string, decode func(string) (T, error)) (row T, err error) {
	r := f.Driver.Do(ctx, core.Get(key))
	switch present, definite := r.Found(); {
	case !definite:
		return row, fmt.Errorf("read row %s: %s: does etcd answer?", key, r.Outcome)
	case !present:
		return row, nil
	}
	if row, err = decode(r.Val); err != nil {
		return row, fmt.Errorf("read row %s: %w", key, err)
	}
	return row, nil
}
