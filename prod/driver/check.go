package driver

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"nova/core"
)

// check performs a core.Check: it reads bytes from the store, past every cache, and keeps only their
// checksum.
func (d *Driver) check(ctx context.Context, op *core.Op) core.Reply {
	store, ok := d.stores[op.Store]
	if !ok {
		return d.refuseMissingStore(op)
	}
	for reads := 1; ; reads++ {
		err := d.compareChecksum(ctx, store, op)
		reply := core.Reply{Size: op.Len}
		if se := (*sourceError)(nil); errors.As(err, &se) {
			reply = core.Reply{Outcome: se.outcome}
		} else if err != nil {
			reply = unknown
		}
		d.log.logReply(op, reply, err)
		if reply.Outcome != core.Damaged || reads == core.DamagedReads {
			return reply
		}
	}
}

func (d *Driver) compareChecksum(ctx context.Context, store *boundedStore, op *core.Op) error {
	if err := store.fetches.enter(ctx); err != nil {
		return err
	}
	defer store.fetches.leave()
	if err := d.bytes.wait(ctx, op.Len); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, d.fetchTimeout(op.Len))
	defer cancel()
	bytes, sum := d.readReplicas(ctx, []core.Obj{op.Obj()}, op.Off, op.Len), crc32.New(castagnoli)
	defer func() { _ = bytes.Close() }()
	if _, err := io.Copy(sum, bytes); err != nil {
		return err
	}
	if sum.Sum32() != op.CRC {
		return &sourceError{outcome: core.Damaged, place: op.Obj(), err: fmt.Errorf("checksum %08x, not %08x", sum.Sum32(), op.CRC)}
	}
	return nil
}
