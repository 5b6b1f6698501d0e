package format

import "strings"

// BlankTail puts zeros in place of every byte of tail that is neither footer nor
// trailer, so that a recording of a ReadTail holds no record. The object has
// objectSize bytes. ParseTail judges the blanked tail as it judges the original.
func BlankTail(tail string, objectSize int64) string {
	if len(tail) < TrailerSize {
		return zeros(len(tail))
	}
	trailerStart := len(tail) - TrailerSize
	trailer := tail[trailerStart:]
	switch {
	case trailer[:len(trailerMagic)] != trailerMagic:
		return zeros(len(tail))
	case get32(trailer, TrailerSize-4) != crcString(trailer[:TrailerSize-4]):
		return zeros(trailerStart) + trailerMagic + zeros(TrailerSize-len(trailerMagic))
	}
	footer, ok := footerWindow(trailer, objectSize)
	if !ok || footer.Len > int64(trailerStart) {
		return zeros(trailerStart) + trailer
	}
	footerStart := trailerStart - int(footer.Len)
	return zeros(footerStart) + BlankFooter(tail[footerStart:trailerStart]) + trailer
}

// BlankFooter puts zeros in place of the bytes of a footer window that are no
// footer. DecodeFooter judges the blanked bytes as it judges the original.
func BlankFooter(b string) string {
	switch {
	case len(b) < footerFrame || !hasFooterMagic(b):
		return zeros(len(b))
	case get32(b, len(b)-4) != crcString(b[:len(b)-4]):
		return footerMagic + zeros(len(b)-len(footerMagic))
	}
	return b
}

func zeros(n int) string { return strings.Repeat("\x00", n) }
