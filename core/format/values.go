package format

// EncodeNumber is the value of the rows that hold one number: the counters, a
// mint's epoch, a trim watermark, the generation.
func EncodeNumber(n uint64) string {
	w := beginValue(tagNumber, 10)
	w.uvarint(n)
	return w.end()
}

// DecodeNumber decodes the value of EncodeNumber or of EncodeGeneration.
func DecodeNumber(v string) (uint64, error) {
	r := openValue(tagNumber, v)
	n := r.uvarint()
	if r.rest != "" && CutNotice(r.rest) == "" {
		r.rest = ""
	}
	return n, r.finish()
}

// Encode is the value of chain/…/const.
func (c ChainConst) Encode() string {
	w := beginValue(tagChainConst, 64)
	w.class(c.Class)
	w.stores(c.Stores)
	w.uvarint(uint64(c.Pipeline))
	w.ms(c.Birth)
	return w.end()
}

// DecodeChainConst decodes a chain's constants: 1 to MaxStores stores, a
// pipeline of at least one slot.
func DecodeChainConst(v string) (ChainConst, error) {
	var c ChainConst
	r := openValue(tagChainConst, v)
	c.Class = r.class()
	c.Stores = r.stores()
	c.Pipeline = r.uvarint32()
	c.Birth = r.ms()
	r.check(len(c.Stores) > 0, "a chain without a store")
	r.check(c.Pipeline > 0, "a chain without a pipeline")
	if err := r.finish(); err != nil {
		return ChainConst{}, err
	}
	return c, nil
}

// Encode is the value of chain/…/head.
func (h ChainHead) Encode() string {
	w := beginValue(tagChainHead, 40)
	w.b = append(w.b, byte(h.State))
	w.uvarint(h.Checkpoint)
	w.uvarint(h.Cut)
	w.ms(h.CutAt)
	w.ms(h.SweptAt)
	return w.end()
}

// DecodeChainHead decodes a chain's head. That the checkpoint is not above the
// cut is a law's affair: a head that breaks it must still be readable.
func DecodeChainHead(v string) (ChainHead, error) {
	var h ChainHead
	r := openValue(tagChainHead, v)
	h.State = ChainState(r.byte())
	h.Checkpoint = r.uvarint()
	h.Cut = r.uvarint()
	h.CutAt = r.ms()
	h.SweptAt = r.ms()
	r.check(h.State >= ChainOpen && h.State <= ChainSettled, "a state that does not exist")
	if err := r.finish(); err != nil {
		return ChainHead{}, err
	}
	return h, nil
}

// Encode is the value of chain/…/trim.
func (t ChainTrim) Encode() string {
	w := beginValue(tagChainTrim, 30)
	w.uvarint(t.Trimmed)
	w.uvarint(t.Rewritten)
	w.ms(t.RewrittenAt)
	if t.Ahead.Rewritten != 0 {
		w.uvarint(t.Ahead.Trimmed)
		w.uvarint(t.Ahead.Rewritten)
		w.ms(t.Ahead.RewrittenAt)
	}
	return w.end()
}

// DecodeChainTrim decodes a chain's trim cursors.
func DecodeChainTrim(v string) (ChainTrim, error) {
	var t ChainTrim
	r := openValue(tagChainTrim, v)
	t.Trimmed = r.uvarint()
	t.Rewritten = r.uvarint()
	t.RewrittenAt = r.ms()
	if r.rest != "" {
		t.Ahead = TrimRange{r.uvarint(), r.uvarint(), r.ms()}
		r.check(t.Ahead.Rewritten != 0, "no slots ahead")
	}
	if err := r.finish(); err != nil {
		return ChainTrim{}, err
	}
	return t, nil
}

// Encode is the value of stream/{id}.
func (s Stream) Encode() string {
	w := beginValue(tagStream, 48+len(s.Bucket)+len(s.Name))
	w.text(s.Bucket)
	w.text(s.Name)
	w.class(s.Class)
	w.ms(s.MaxAge)
	w.ms(s.Birth)
	w.uvarint(uint64(s.Policy))
	w.flags(s.Deleted, s.Timestamps.Uncapped, s.DeleteOnEmpty != 0, s.Cipher != Plain)
	w.ms(s.DeletedAt)
	w.b = append(w.b, byte(s.Timestamps.Mode))
	w.text(s.Request)
	if s.DeleteOnEmpty != 0 {
		w.ms(s.DeleteOnEmpty)
	}
	w.cipher(s.Cipher)
	return w.end()
}

// DecodeStream decodes a stream's descriptor or tombstone.
func DecodeStream(v string) (Stream, error) {
	var s Stream
	r := openValue(tagStream, v)
	s.Bucket = r.text()
	s.Name = r.text()
	s.Class = r.class()
	s.MaxAge = r.ms()
	s.Birth = r.ms()
	s.Policy = r.uvarint32()
	var deletesOnEmpty, encrypted bool
	r.flags(&s.Deleted, &s.Timestamps.Uncapped, &deletesOnEmpty, &encrypted)
	s.DeletedAt = r.ms()
	s.Timestamps.Mode = TimestampMode(r.byte())
	s.Request = r.text()
	if deletesOnEmpty {
		s.DeleteOnEmpty = r.ms()
		r.check(s.DeleteOnEmpty > 0, "delete-on-empty without an age")
	}
	s.Cipher = r.cipher(encrypted)
	r.check(s.Timestamps.Mode < timestampModes, "timestamps of no mode")
	r.check(s.MaxAge >= 0, "an age policy below zero")
	if err := r.finish(); err != nil {
		return Stream{}, err
	}
	return s, nil
}

// Encode is the value of name/….
func (n Name) Encode() string {
	kind := tagName
	if n.Cipher != Plain {
		kind = tagEncryptedName
	}
	w := beginValue(kind, 16)
	w.uvarint(n.ID)
	w.ms(n.Birth)
	w.cipher(n.Cipher)
	return w.end()
}

// cipher writes the last field of a value. That of a plain stream is as older releases wrote it.
func (w *writer) cipher(c Cipher) {
	if c != Plain {
		w.b = append(w.b, byte(c))
	}
}

func (r *reader) cipher(encrypted bool) Cipher {
	if !encrypted {
		return Plain
	}
	c := Cipher(r.byte())
	r.check(c != Plain && c.Valid(), "a cipher that does not exist")
	return c
}

// DecodeName decodes whose an address is.
func DecodeName(v string) (Name, error) {
	kind := tagName
	if len(v) > 1 && tag(v[1]) == tagEncryptedName {
		kind = tagEncryptedName
	}
	r := openValue(kind, v)
	n := Name{ID: r.uvarint(), Birth: r.ms(), Cipher: r.cipher(kind == tagEncryptedName)}
	return n, r.finish()
}

// Encode is the value of basin/….
func (b Basin) Encode() string {
	w := beginValue(tagBasin, 32+len(b.Config)+len(b.Request))
	w.text(b.Config)
	w.ms(b.Birth)
	w.ms(b.DeletedAt)
	w.text(b.Request)
	return w.end()
}

// DecodeBasin decodes a basin.
func DecodeBasin(v string) (Basin, error) {
	r := openValue(tagBasin, v)
	b := Basin{Config: r.text(), Birth: r.ms(), DeletedAt: r.ms(), Request: r.text()}
	return b, r.finish()
}

// Encode is the value of star/….
func (s Star) Encode() string {
	w := beginValue(tagStar, 16+len(s.Process)+len(s.URL))
	w.text(s.Process)
	w.class(s.Class)
	w.text(s.URL)
	return w.end()
}

// DecodeStar decodes the registration of a star.
func DecodeStar(v string) (Star, error) {
	r := openValue(tagStar, v)
	s := Star{Process: r.text(), Class: r.class(), URL: r.text()}
	return s, r.finish()
}

// Encode is the value of writer/{id}.
func (x Writer) Encode() string {
	t := tagWriter
	if x.Saved != 0 {
		t = tagCompressedWriter
	}
	w := beginValue(t, 64+len(x.Star)+len(x.Token))
	w.text(x.Star)
	w.uvarint(x.Epoch)
	w.uvarint(x.End)
	w.size(x.AbsorbedBytes)
	w.size(x.BytesAtCrossing)
	w.ms(x.Newest)
	w.uvarint(x.Timestamp)
	w.text(x.Token)
	if t == tagCompressedWriter {
		w.size(x.Saved)
	}
	return w.end()
}

// DecodeWriter decodes a stream's last-writer record.
func DecodeWriter(v string) (Writer, error) {
	var x Writer
	r, isCompressed := openEither(tagWriter, tagCompressedWriter, v)
	x.Star = r.text()
	x.Epoch = r.uvarint()
	x.End = r.uvarint()
	x.AbsorbedBytes = r.size()
	x.BytesAtCrossing = r.size()
	x.Newest = r.ms()
	x.Timestamp = r.uvarint()
	x.Token = r.text()
	if isCompressed {
		x.Saved = r.size()
		r.check(x.Saved != 0, "no chunk is compressed")
	}
	r.check(x.BytesAtCrossing <= x.AbsorbedBytes, "a size trigger crossed beyond the total")
	if err := r.finish(); err != nil {
		return Writer{}, err
	}
	return x, nil
}
