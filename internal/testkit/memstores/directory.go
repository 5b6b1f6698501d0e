package memstores

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"nova/core"
	"nova/core/format"
	"nova/prod/driver"
	"nova/prod/store"
)

// Caller takes a named request to a Directory or a Table, and may delay or fail it. It runs one effect at a
// time, and so guards their fields. See steptest.Caller.
type Caller func(ctx context.Context, name string, effect func() core.Reply) (core.Reply, error)

func (c Caller) send(ctx context.Context, name string, effect func() core.Reply) (core.Reply, error) {
	reply, err := c(ctx, name, effect)
	if err != nil {
		return core.Reply{Outcome: core.Unknown}, err
	}
	return reply, nil
}

// Directory is an object store in a map, for tests that cannot afford HTTP. It has no multipart uploads.
// A request's name is that of the store, "read", "open", "list", "write" or "delete", and the key.
type Directory struct {
	Name    string
	Call    Caller
	Objects map[string]string
	Room    int // for objects; 0: no bound

	Unproven atomic.Pointer[core.Unproven] // of its clock; nil: nothing
	written  sync.Map                      // the time of each key's last write
}

// ReleaseRewritten has no room to free.
func (*Directory) ReleaseRewritten(string, func(star string, epoch uint64) uint64) {}

var _ store.Backend = (*Directory)(nil)

func (d *Directory) Location() (bucket, address string) { return d.Name, "/" + d.Name }
func (d *Directory) CheckWritable() error               { return nil }
func (d *Directory) Skew() core.Ms                      { return 0 }
func (d *Directory) Abandoned() (int, error)            { return 0, nil }
func (d *Directory) Copies(core.Store) bool             { return false }

// Written is now for an object that a test has put into Objects.
func (d *Directory) Written(key string) (core.Ms, error) {
	if at, known := d.written.Load(key); known {
		return at.(core.Ms), nil
	}
	return now(), nil
}

// Disk has no sizes.
func (d *Directory) Disk() (disk store.Disk) {
	if unproven := d.Unproven.Load(); unproven != nil {
		disk.Unproven = *unproven
	}
	return disk
}

// Do implements driver.ObjectStore.
func (d *Directory) Do(ctx context.Context, op core.Op, body *driver.Body) (core.Reply, error) {
	switch op.Kind {
	case core.KCreate:
		return d.write(ctx, op, body, false)
	case core.KList:
		return d.send(ctx, "list "+op.Key, func() core.Reply { return d.list(op.Key, op.End, int(op.Num)) })
	case core.KStat, core.KReadTail, core.KReadRange:
		return d.send(ctx, "read "+op.Key, func() core.Reply { return d.read(&op) })
	default:
		return core.Reply{Outcome: core.Refused}, fmt.Errorf("a directory cannot %v", op)
	}
}

func (d *Directory) list(prefix, after string, limit int) (r core.Reply) {
	for key, text := range d.Objects {
		if strings.HasPrefix(key, prefix) && key > after {
			r.Items = append(r.Items, core.Item{Key: key, Size: int64(len(text))})
		}
	}
	slices.SortFunc(r.Items, func(a, b core.Item) int { return strings.Compare(a.Key, b.Key) })
	r.Items, r.More = r.Items[:min(limit, len(r.Items))], len(r.Items) > limit
	return r
}

func (d *Directory) read(op *core.Op) core.Reply {
	text, exists := d.Objects[op.Key]
	r := core.Reply{Size: int64(len(text))}
	switch {
	case !exists:
		r.Outcome = core.Absent
	case op.Kind == core.KStat:
	case op.Kind == core.KReadTail:
		r.Val = text[max(r.Size-op.Len, 0):]
	case op.Len < 0 && op.Off <= r.Size:
		r.Val = text[op.Off:]
	case op.Off >= r.Size:
		r.Outcome = core.OutOfRange
	default:
		r.Val = text[op.Off:min(op.Off+op.Len, r.Size)]
	}
	return r
}

func (d *Directory) write(ctx context.Context, op core.Op, body *driver.Body, replaces bool) (core.Reply, error) {
	source := body.Open()
	defer func() { _ = source.Close() }() // It was only read.
	text, err := io.ReadAll(source)
	if err == nil && (int64(len(text)) != body.N || body.HasCRC && format.CRC(text) != body.CRC) {
		err = fmt.Errorf("the body of %s is not as announced", op.Key)
	}
	if err != nil {
		return core.Reply{Outcome: core.Unknown}, err
	}
	return d.send(ctx, "write "+op.Key, func() (r core.Reply) {
		switch _, exists := d.Objects[op.Key]; {
		case !replaces && now() > op.Until:
			r.Outcome = core.Refused
		case !replaces && exists:
			r.Outcome = core.Exists
		case d.Room > 0 && len(d.Objects) >= d.Room:
			r.Outcome = core.NoSpace
		default:
			d.Objects[op.Key] = string(text)
			d.written.Store(op.Key, now())
		}
		return r
	})
}

// send returns an error with every outcome but OK, as prod/store/dir does.
func (d *Directory) send(ctx context.Context, name string, effect func() core.Reply) (core.Reply, error) {
	switch reply, err := d.Call.send(ctx, d.Name+" "+name, effect); {
	case err != nil || reply.Outcome == core.OK:
		return reply, err
	case reply.Outcome == core.NoSpace:
		return core.Reply{Outcome: core.Refused}, syscall.ENOSPC
	default:
		return reply, fmt.Errorf("%s: %s", name, reply.Outcome)
	}
}

// Replace implements store.Backend.
func (d *Directory) Replace(key string, body *driver.Body) error {
	_, err := d.write(context.Background(), core.Op{Key: key}, body, true)
	return err
}

// Open implements driver.ObjectStore.
func (d *Directory) Open(ctx context.Context, key string, off, n int64) (io.ReadCloser, core.Reply, error) {
	op := core.ReadRange(core.Obj{Key: key}, off, n)
	reply, err := d.send(ctx, "open "+key, func() core.Reply { return d.read(&op) })
	if reply.Outcome != core.OK {
		return nil, reply, err
	}
	return io.NopCloser(strings.NewReader(reply.Val)), core.Reply{Size: reply.Size}, nil
}

// Delete implements driver.ObjectStore. Each key is a request of its own.
func (d *Directory) Delete(ctx context.Context, keys []string) (replies []core.Reply, err error) {
	replies = slices.Repeat([]core.Reply{{Outcome: core.Unknown}}, len(keys))
	for i := 0; i < len(keys) && err == nil; i++ {
		key := keys[i]
		replies[i], err = d.send(ctx, "delete "+key, func() core.Reply {
			delete(d.Objects, key)
			return core.Reply{}
		})
	}
	return replies, err
}

// Folders implements store.Backend.
func (d *Directory) Folders(folder string) ([]string, error) {
	return d.folders(context.Background(), folder)
}

func (d *Directory) folders(ctx context.Context, folder string) (folders []string, err error) {
	listed, err := d.Do(ctx, core.List("", folder, "", 1<<30), nil)
	for _, item := range listed.Items {
		if name, _, isFolder := strings.Cut(item.Key[len(folder):], "/"); isFolder {
			folders = append(folders, folder+name+"/")
		}
	}
	return slices.Compact(folders), err
}
