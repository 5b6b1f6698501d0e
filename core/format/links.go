package format

// Links is what a slot says about the objects that were written before it, so that the loss of one shows.
// A slot from before format 4 has the zero value.
type Links struct {
	Acked uint64 // the star had acknowledged the chain's slots below this one
	Log   string // the key of the newest log object with a change that the star's process knew of; "": none
}

// linksSize is the length of the links in a footer, without the key.
const linksSize = 9

func (l Links) appendTo(b []byte) []byte {
	return append(append(put64(b, l.Acked), byte(len(l.Log))), l.Log...)
}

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

// EncodeSlotTail is EncodeTail for a slot with links. The key in them has at most 255 bytes.
func EncodeSlotTail(bodyLen int64, chunks []Chunk, links Links, commands ...ChunkCommand) (tail string, w FooterWindow) {
	return tailOf(SlotObject, bodyLen, encodeFooter(chunks, links, commands))
}
