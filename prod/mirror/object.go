package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"slices"
	"strings"
	"syscall"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/mirror"
	"nova/prod/driver"
)

const defaultPartBytes = 32 << 20

func (s patientStore) partBytes() int64 { return cmp.Or(s.limits.PartBytes, defaultPartBytes) }

// object is an object that was read to its end. A large one is not kept in memory, and is read again for each write.
type object struct {
	core.Item
	from  patientStore
	text  string   // of a small one
	parts []uint64 // the hashes of the parts of a large one
	crc   uint32   // of a large one
}

var partSeed = maphash.MakeSeed()

// load reads an object. It returns one whose checksums are wrong together with errDamaged, and never a part of one.
func (s patientStore) load(ctx context.Context, item core.Item) (o object, err error) {
	if item.Size <= s.partBytes() || strings.HasPrefix(item.Key, keys.OwnPrefix) {
		text, err := s.read(ctx, item.Key, 0, item.Size, func(text string) bool { return mirror.Intact(item.Key, text) })
		if errors.Is(err, errDamaged) && int64(len(text)) < item.Size {
			err = s.cutShort(item)
		}
		return object{Item: item, from: s, text: text}, err
	}
	for range core.DamagedReads {
		if o, err = s.loadParts(ctx, item); !errors.Is(err, errDamaged) {
			break
		}
	}
	return o, err
}

// loadParts is mirror.Intact for a large slot or settled object.
func (s patientStore) loadParts(ctx context.Context, item core.Item) (object, error) {
	o := object{Item: item, from: s}
	chunks, tail, damage := s.readChunks(ctx, item)
	if damage != nil && !errors.Is(damage, errDamaged) {
		return o, damage
	}
	var crc uint32 // of what was read of chunks[0]
	tailOff, wrongBytes := item.Size-int64(len(tail)), fmt.Errorf("read %s in %s: %w", item.Key, s.Place(), errDamaged)
	for off := int64(0); off < item.Size; off += s.partBytes() {
		n := min(s.partBytes(), item.Size-off)
		text, err := s.read(ctx, item.Key, off, n, func(text string) bool { return int64(len(text)) == n })
		if errors.Is(err, errDamaged) {
			return o, s.cutShort(item)
		} else if err != nil {
			return o, err
		}
		if from := max(off, tailOff); from < off+n && !strings.HasPrefix(tail[from-tailOff:], text[from-off:]) {
			damage = wrongBytes // These bytes would be copied, and not those that were checked.
		}
		part := []byte(text)
		o.parts, o.crc = append(o.parts, maphash.String(partSeed, text)), format.CombineCRC(o.crc, format.CRC(part), n)
		for len(chunks) > 0 && chunks[0].Off < off+n {
			c := chunks[0]
			piece := part[max(c.Off-off, 0):min(c.Off+c.Len-off, n)]
			if crc = format.CombineCRC(crc, format.CRC(piece), int64(len(piece))); c.Off+c.Len > off+n {
				break
			} else if crc != c.CRC {
				damage = wrongBytes
			}
			chunks, crc = chunks[1:], 0
		}
	}
	return o, damage
}

// readChunks returns the chunks with bytes in an object's footer, in their order, and the bytes of footer and trailer.
func (s patientStore) readChunks(ctx context.Context, item core.Item) (chunks []format.Chunk, checked string, err error) {
	tail, checked, err := s.readTail(ctx, item)
	return slices.DeleteFunc(tail.Footer.Chunks(), func(c format.Chunk) bool { return c.Len == 0 }), checked, err
}

// readTail returns an object's footer and trailer, and their bytes. With an error, the tail is zero.
func (s patientStore) readTail(ctx context.Context, item core.Item) (tail format.Tail, checked string, err error) {
	for _, withFooter := range []bool{false, true} {
		n := format.TrailerSize + tail.Window.Len
		if checked, err = s.read(ctx, item.Key, item.Size-n, n, func(text string) bool {
			var err error
			tail, err = format.ParseTail(text, item.Size)
			return err == nil && tail.Whole == withFooter
		}); err != nil {
			return format.Tail{}, "", err
		}
	}
	return tail, checked, nil
}

// cutShort is the error for an object that has ended before its listed size. The next listing has its new size.
func (s patientStore) cutShort(item core.Item) error {
	return fmt.Errorf("read the end of %s in %s: %w", item.Key, s.Place(), errGone)
}

// part reads a part of a large object again.
func (o *object) part(ctx context.Context, i int) (string, error) {
	size := o.from.partBytes()
	return o.from.read(ctx, o.Key, int64(i)*size, size, func(text string) bool { return maphash.String(partSeed, text) == o.parts[i] })
}

// body is all of the object, for one request.
func (o *object) body(ctx context.Context) *driver.Body {
	if o.parts == nil {
		return bodyOf(o.text)
	}
	return &driver.Body{N: o.Size, CRC: o.crc, HasCRC: true, Open: func() io.ReadCloser { return io.NopCloser(&partReader{ctx: ctx, of: o}) }}
}

// partReader reads a large object, and holds one part at a time.
type partReader struct {
	ctx  context.Context
	of   *object
	next int
	left string
}

func (r *partReader) Read(p []byte) (int, error) {
	if r.left == "" {
		if r.next == len(r.of.parts) {
			return 0, io.EOF
		}
		part, err := r.of.part(r.ctx, r.next)
		if err != nil {
			return 0, err
		}
		r.left, r.next = part, r.next+1
	}
	n := copy(p, r.left)
	r.left = r.left[n:]
	return n, nil
}

// put makes the target hold an object. If the key exists, it compares the bytes: they may be damaged, and
// some stores say the same of a key that has a delete marker.
func (t *target) put(ctx context.Context, o *object) error {
	if certain, err := t.createObject(ctx, o); certain || err != nil {
		return err
	}
	if same, err := t.holds(ctx, o); same || err != nil {
		return err
	}
	if _, err := t.checkOwn(ctx); err != nil {
		return err
	}
	if err := t.replace(ctx, o); err != nil {
		return err
	}
	same, err := t.holds(ctx, o)
	if !same && err == nil {
		err = fmt.Errorf("%s does not return %s as it was just written: check its disk, or copy to an empty place", Shown(t.Place()), o.Key)
	}
	return err
}

// createObject reports whether the store has taken the object, and has checked its checksum.
func (s patientStore) createObject(ctx context.Context, o *object) (certain bool, err error) {
	if o.parts != nil && !s.isDirectory() {
		// A store without multipart uploads refuses one of the steps, and gets one request instead.
		if reply, err := s.upload(ctx, o); reply.Outcome != core.Refused {
			return false, err
		}
	}
	reply, err := s.write(ctx, core.Create(s.obj(o.Key), nil, 0), o.body(ctx))
	return reply.Outcome == core.OK, err
}

// upload writes an object in parts, and returns the last reply.
func (s patientStore) upload(ctx context.Context, o *object) (reply core.Reply, err error) {
	to := s.obj(o.Key)
	if reply, err = s.write(ctx, core.CreateUpload(to, 0), nil); err != nil {
		return reply, err
	}
	id, tags := reply.Val, make([]string, len(o.parts))
	defer func() {
		if reply.Outcome != core.OK || err != nil {
			_, _ = s.Do(ctx, core.Abort(to, id), nil) // See abortUploads.
		}
	}()
	for i := range tags {
		part, err := o.part(ctx, i)
		if err != nil {
			return core.Reply{}, err
		}
		if reply, err = s.write(ctx, core.UploadPart(to, id, i+1, nil, 0), bodyOf(part)); err != nil {
			return reply, err
		}
		tags[i] = reply.Val
	}
	if reply, err = s.write(ctx, core.Complete(to, id, tags, 0), nil); reply.Outcome == core.Absent { // An earlier try may have completed it.
		err = nil
	}
	return reply, err
}

// abortUploads drops what earlier runs have left, by an interrupt or a lost answer. That may fail: a policy need not allow it.
func (s patientStore) abortUploads(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, requestWithin)
	defer cancel()
	_, _ = s.Uploads(ctx, func(item core.Item) { _, _ = s.Do(ctx, core.Abort(s.obj(item.Key), item.Upload), nil) })
}

// holds reports whether a store returns exactly an object.
func (s patientStore) holds(ctx context.Context, o *object) (bool, error) {
	var found core.Reply
	if err := s.retry(ctx, 0, func(ctx context.Context) (err error) {
		if found, err = s.do(ctx, core.Stat(s.obj(o.Key)), nil); found.Outcome == core.Absent {
			return errGone
		}
		return err
	}); err != nil && !s.isDamage(ctx, err) {
		return false, fmt.Errorf("look for %s in %s: %w", o.Key, s.Place(), err)
	} else if err != nil || found.Size != o.Size {
		return false, nil
	}
	stored, err := s.load(ctx, o.Item)
	if err != nil && !s.isDamage(ctx, err) {
		return false, err
	}
	return stored.text == o.text && slices.Equal(stored.parts, o.parts), nil
}

// isDamage reports whether the error of a read is about the object, and not about the way to the store.
func (s patientStore) isDamage(ctx context.Context, err error) bool {
	unreadable := errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG) // A bad sector, and no lack of permission.
	return errors.Is(err, errDamaged) || errors.Is(err, errGone) || unreadable && s.isDirectory() && ctx.Err() == nil
}

// replace overwrites an object. It deletes and creates one where that is refused, by a policy or for its size.
func (s patientStore) replace(ctx context.Context, o *object) error {
	err := s.retry(ctx, o.Size, func(try context.Context) error { return s.Replace(try, o.Key, o.body(ctx), expiryOf(try)) })
	if err == nil {
		return nil
	} else if s.isDirectory() || isTemporary(err) || ctx.Err() != nil {
		return fmt.Errorf("overwrite %s in %s: %w", o.Key, s.Place(), err)
	}
	if err := s.delete(ctx, o.Key); err != nil {
		return err
	}
	_, err = s.createObject(ctx, o)
	return err
}
