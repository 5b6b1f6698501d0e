package format

// Links is what a slot says about the objects that were written before it, so that the loss of one shows.
// A slot from before format 4 has the zero value.
type Links struct {
	Acked uint64 // the star had acknowledged the chain's slots below this one
	Log   string // the key of the newest log object with a change that the star's process knew of; "": none
}

// linksSize is the length of the links in a footer, with the number of busy chunks and without the key.
const linksSize = 13

func (l Links) appendTo(b []byte, busy int) []byte {
	return append(append(put32(put64(b, l.Acked), uint32(busy)), byte(len(l.Log))), l.Log...)
}

// Busy is how many of a slot's first chunks are of busy streams, or precede such a chunk. Their streams are rewritten after
// the linger, however little they have.
func (f Footer) Busy() int {
	if len(f) < footerFrame || f[:len(linkedMagic)] != linkedMagic {
		return 0
	}
	return int(get32(string(f), footerHead+f.Len()*entrySize+8))
}

// BusyEnd is the offset after the chunks that Busy counts.
func (f Footer) BusyEnd() int64 { return f.endOf(f.Busy()) }

// Links returns the links of a slot.
func (f Footer) Links() Links {
	links, _, _ := f.afterEntries()
	return links
}

// afterEntries divides what lies between a footer's entries and its checksum. It reports whether the links fit.
func (f Footer) afterEntries() (links Links, commands string, fits bool) {
	if len(f) < footerFrame {
		return Links{}, "", true
	}
	b := string(f[footerHead+f.Len()*entrySize : len(f)-4])
	if f[:len(linkedMagic)] != linkedMagic {
		return Links{}, b, true
	}
	if len(b) < linksSize || len(b) < linksSize+int(b[linksSize-1]) {
		return Links{}, "", false
	}
	end := linksSize + int(b[linksSize-1])
	return Links{Acked: get64(b, 0), Log: b[linksSize:end]}, b[end:], true
}

// EncodeSlotTail is EncodeTail for a slot with links. The key in them has at most 255 bytes. For busy, see Footer.Busy.
func EncodeSlotTail(bodyLen int64, chunks []Chunk, links Links, busy int, commands ...ChunkCommand) (tail string, w FooterWindow) {
	return tailOf(SlotObject, bodyLen, encodeFooter(chunks, links, busy, commands))
}
