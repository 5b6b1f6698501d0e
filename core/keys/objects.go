package keys

// Incarnation is the last part of a settled object's key. It is new for every
// attempt to write the object, so that nothing returns under a deleted key.
type Incarnation struct {
	Generation uint32 // of the cluster
	CreatedRev int64  // metastore revision at which the object's intent was created
}

// ChainPrefix is the prefix of every slot of one chain, in every store of its
// bucket set, and of the chain's rows in the metastore. It ends in "/".
func ChainPrefix(star string, epoch uint64) string { return chainKey(star, epoch, "") }

// StarPrefix is the prefix of every slot of a star, in every store. It ends in
// "/". A decommission lists the objects under it.
func StarPrefix(star string) string { return "chain/" + escape(star) + "/" }

// Slot is the object key of one slot of a chain.
func Slot(star string, epoch, slot uint64) string {
	b := append(make([]byte, 0, 96), "chain/"...)
	b = append(append(b, escape(star)...), '/')
	b = append(appendHex(b, epoch, hexWidth64), '/')
	return string(appendHex(b, slot, hexWidth64))
}

// ParseSlot is the inverse of Slot.
func ParseSlot(key string) (star string, epoch, slot uint64, err error) {
	c := keyReader{rest: key}
	c.literal("chain/")
	star = c.name('/')
	epoch = c.hex(hexWidth64)
	c.literal("/")
	slot = c.hex(hexWidth64)
	if err = c.finish("slot", key); err != nil {
		return "", 0, 0, err
	}
	return star, epoch, slot, nil
}

// Settled is the key of a settled object in its parts. Without an incarnation it is
// the derived key: it follows from what the object covers, and an intent stands
// there before the object is written.
type Settled struct {
	Bucket   string
	Stream   uint64
	Epoch    uint64 // of the first chunk in revision 0
	First    uint64 // first sequence number in revision 0; later revisions may begin above
	Revision uint32
	Inc      Incarnation
	HasInc   bool
}

// Key is the object key if HasInc, else the derived key.
func (s Settled) Key() string {
	e := escape(s.Bucket)
	b := make([]byte, 0, len("data/")+len(e)+3*(1+hexWidth64)+1+hexWidth32+1+hexWidth32+1+hexWidth64)
	b = append(append(b, "data/"...), e...)
	b = appendHex(append(b, '/'), s.Stream, hexWidth64)
	b = appendHex(append(b, '/'), s.Epoch, hexWidth64)
	b = appendHex(append(b, '/'), s.First, hexWidth64)
	if s.Revision != 0 {
		b = appendHex(append(b, '~'), uint64(s.Revision), hexWidth32)
	}
	if s.HasInc {
		b = appendHex(append(b, '@'), uint64(s.Inc.Generation), hexWidth32)
		b = appendHex(append(b, '-'), uint64(s.Inc.CreatedRev), hexWidth64)
	}
	return string(b)
}

// Derived is the key without its incarnation.
func (s Settled) Derived() Settled {
	s.Inc, s.HasInc = Incarnation{}, false
	return s
}

// WithIncarnation is the key of one incarnation.
func (s Settled) WithIncarnation(inc Incarnation) Settled {
	s.Inc, s.HasInc = inc, true
	return s
}

// ParseSettled is the inverse of Settled.Key.
func ParseSettled(key string) (Settled, error) {
	var s Settled
	c := keyReader{rest: key}
	c.literal("data/")
	s.Bucket = c.name('/')
	s.Stream = c.hex(hexWidth64)
	c.literal("/")
	s.Epoch = c.hex(hexWidth64)
	c.literal("/")
	s.First = c.hex(hexWidth64)
	if !c.bad && c.rest != "" && c.rest[0] == '~' {
		c.take(1)
		s.Revision = uint32(c.hex(hexWidth32))
		c.bad = c.bad || s.Revision == 0
	}
	if !c.bad && c.rest != "" && c.rest[0] == '@' {
		c.take(1)
		s.HasInc = true
		s.Inc.Generation = uint32(c.hex(hexWidth32))
		c.literal("-")
		s.Inc.CreatedRev = int64(c.hex(hexWidth64))
	}
	if err := c.finish("settled object", key); err != nil {
		return Settled{}, err
	}
	return s, nil
}

// StreamPrefix is the prefix of every settled object of a stream. It ends in "/".
func StreamPrefix(bucket string, id uint64) string {
	return "data/" + escape(bucket) + "/" + hex(id) + "/"
}
