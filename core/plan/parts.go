package plan

import "nova/core"

// Stretch is one piece of an output's body.
type Stretch struct {
	core.Piece
	Copyable bool // the store can copy the piece itself: source and output are in one store
}

// Part is one part of a multipart upload.
type Part struct {
	Copy   bool // the store copies the one piece; else the data goes through the process
	Pieces []core.Piece
}

// Size is the number of bytes of the part.
func (p *Part) Size() int64 { return core.BodySize(p.Pieces) }

// Assembly says how an output is written.
type Assembly struct {
	Single bool   // in one request; Parts has one part, the whole body
	Parts  []Part // else the parts of a multipart upload, numbered from 1
}

// partLimit is the largest part that a store takes or copies.
const partLimit = int64(5) << 30

// Assemble plans the parts of a body. Every part but the last has at least PartMin
// bytes, no part has more than PartMax, and there are at most PartCount parts. If
// that is impossible, the parts grow until they fit. A PartCount of 1 means a single request.
//
// The store copies a run of pieces that lie side by side in one object, if the run
// is long enough for a part. Data before the run that is too short for a part of
// its own takes bytes from the front of the run. A piece that is cut loses its
// checksum.
func Assemble(d *core.Dials, body []Stretch) Assembly {
	var total int64
	for i := range body {
		total += body[i].Size()
	}
	if total < d.PartMin || d.PartCount == 1 || len(body) == 0 {
		return Assembly{Single: true, Parts: []Part{{Pieces: pieces(body)}}}
	}
	for minPart := d.PartMin; ; minPart *= 2 {
		p := partPlanner{minPart: minPart, maxPart: max(d.PartMax, 2*minPart)}
		p.plan(body)
		if len(p.parts) <= d.PartCount || 4*minPart > partLimit {
			return Assembly{Parts: p.parts}
		}
	}
}

// pieces lists the pieces of a body that are not empty.
func pieces(body []Stretch) []core.Piece {
	ps := make([]core.Piece, 0, len(body))
	for i := range body {
		if body[i].Size() > 0 {
			ps = append(ps, body[i].Piece)
		}
	}
	return ps
}

// partPlanner goes through a body once and closes part after part.
type partPlanner struct {
	minPart, maxPart int64 // 2·minPart ≤ maxPart, so that any length from minPart on can be split
	parts            []Part
	data             []core.Piece // of the data part under way
	dataSize         int64        // bytes of data; below maxPart
}

func (p *partPlanner) plan(body []Stretch) {
	for i := 0; i < len(body); {
		n := copyableRun(body[i:])
		var size int64
		for _, s := range body[i : i+n] {
			size += s.Size()
		}
		if !body[i].Copyable || size < p.minPart {
			for _, s := range body[i : i+n] {
				p.addData(s.Piece)
			}
		} else {
			p.addCopied(body[i:i+n], size)
		}
		i += n
	}
	p.closePart()
}

// copyableRun is the number of pieces, from the first, that the store can copy as one
// range, since they lie side by side in one object. It is at least 1.
func copyableRun(body []Stretch) int {
	n := 1
	for n < len(body) && body[n].Copyable && adjoins(&body[n-1], &body[n]) {
		n++
	}
	return n
}

func adjoins(a, b *Stretch) bool {
	return a.Copyable && a.Kind == core.Range && b.Kind == core.Range && a.From == b.From && a.Off+a.Len == b.Off
}

// addCopied has the store copy a run of at least minPart bytes. If the data part
// under way is shorter than minPart, it first takes bytes from the front of the
// run. If the rest of the run is then too short for a part, all of it becomes data.
func (p *partPlanner) addCopied(run []Stretch, size int64) {
	for p.dataSize > 0 && p.dataSize < p.minPart && len(run) > 0 {
		if size < p.minPart {
			break
		}
		need := p.minPart - p.dataSize
		first := run[0].Piece
		if first.Len <= need || first.Len < p.minPart {
			p.addData(first) // the whole piece, so that it keeps its checksum
			run, size = run[1:], size-first.Len
			continue
		}
		if size-need < p.minPart {
			break
		}
		front, rest := cutPiece(first, need)
		p.addData(front)
		size -= need
		run = append([]Stretch{{Piece: rest, Copyable: true}}, run[1:]...)
	}
	if size < p.minPart || p.dataSize > 0 && p.dataSize < p.minPart {
		for _, s := range run {
			p.addData(s.Piece)
		}
		return
	}
	p.closePart()
	whole := run[0].Piece
	if len(run) > 1 {
		whole.Len, whole.NoCRC, whole.CRC = size, true, 0
	}
	n := (size + p.maxPart - 1) / p.maxPart
	for k := range n {
		piece := whole
		if k < n-1 {
			piece, whole = cutPiece(whole, size*(k+1)/n-size*k/n)
		}
		p.parts = append(p.parts, Part{Copy: true, Pieces: []core.Piece{piece}})
	}
}

// addData appends a piece to the data part under way. A part that would become too
// long is closed before the piece if it is long enough, else within the piece.
func (p *partPlanner) addData(piece core.Piece) {
	for p.dataSize+piece.Size() > p.maxPart {
		if p.dataSize >= p.minPart {
			p.closePart()
			continue
		}
		var front core.Piece
		front, piece = cutPiece(piece, p.maxPart-p.dataSize)
		p.data, p.dataSize = append(p.data, front), p.maxPart
		p.closePart()
	}
	if piece.Size() > 0 {
		p.data, p.dataSize = append(p.data, piece), p.dataSize+piece.Size()
	}
}

func (p *partPlanner) closePart() {
	if p.dataSize > 0 {
		p.parts = append(p.parts, Part{Pieces: p.data})
		p.data, p.dataSize = nil, 0
	}
}

// cutPiece cuts a piece after n bytes. Neither half has a checksum.
func cutPiece(p core.Piece, n int64) (front, rest core.Piece) {
	front, rest = p, p
	if p.Kind == core.Literal {
		front.Bytes, rest.Bytes = p.Bytes[:n], p.Bytes[n:]
		return front, rest
	}
	front.Len, rest.Off, rest.Len = n, p.Off+n, p.Len-n
	front.NoCRC, front.CRC, rest.NoCRC, rest.CRC = true, 0, true, 0
	return front, rest
}
