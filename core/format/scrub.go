package format

import "nova/core"

// ScrubProgress is the value of scrub/{part}.
type ScrubProgress struct {
	Current  ScrubPass // that runs, or has ended last
	Last     ScrubPass // the last one that has ended
	Position string    // where the part goes on
	Damaged  int64     // objects for which the current pass has found or written a row of damage/
	Findings []Finding // they stay until a check refutes them; immutable
	Unlisted int64     // further findings of the current pass
}

// ScrubPass is one pass of a part of the scrub.
type ScrubPass struct {
	Began, Ended   core.Ms // Ended is 0 while it runs
	Objects, Bytes int64   // that it has checked, and read
}

// Running reports whether a pass has begun and not ended.
func (p *ScrubProgress) Running() bool { return p.Current.Began != 0 && p.Current.Ended == 0 }

// Finding is a fault of an object for which damage/ has no kind of row.
type Finding struct {
	Kind   FindingKind
	Object string
	Size   int64        // that it should have; 0: unknown
	Stores []core.Store // that should have it; immutable
}

// FindingKind says what is wrong with an object.
type FindingKind uint8

// The kinds.
const (
	Unwatched  FindingKind = iota // no row would ever lead a duty to it
	Resized                       // its records are intact, but it has another size than its ref says
	Unreadable                    // every attempt to check it has failed

	findingKinds
)

var findingNames = [findingKinds]string{"unwatched", "resized", "unreadable"}

func (k FindingKind) String() string { return findingNames[k] }

// Encode is the value of the row.
func (p ScrubProgress) Encode() string {
	w := beginValue(tagScrubProgress, 64+len(p.Position)+128*len(p.Findings))
	for _, pass := range [...]ScrubPass{p.Current, p.Last} {
		w.ms(pass.Began)
		w.ms(pass.Ended)
		w.size(pass.Objects)
		w.size(pass.Bytes)
	}
	w.text(p.Position)
	w.size(p.Damaged)
	w.size(p.Unlisted)
	w.uvarint(uint64(len(p.Findings)))
	for _, f := range p.Findings {
		w.b = append(w.b, byte(f.Kind))
		w.text(f.Object)
		w.size(f.Size)
		w.stores(f.Stores)
	}
	return w.end()
}

// DecodeScrubProgress is the inverse of ScrubProgress.Encode.
func DecodeScrubProgress(v string) (ScrubProgress, error) {
	r := openValue(tagScrubProgress, v)
	p := ScrubProgress{Current: r.scrubPass(), Last: r.scrubPass(), Position: r.text(), Damaged: r.size(), Unlisted: r.size()}
	for range r.count(4) {
		f := Finding{Kind: FindingKind(r.byte()), Object: r.text(), Size: r.size(), Stores: r.storesUpTo(MaxClusterStores)}
		r.check(f.Kind < findingKinds, "a kind of finding that does not exist")
		p.Findings = append(p.Findings, f)
	}
	if err := r.finish(); err != nil {
		return ScrubProgress{}, err
	}
	return p, nil
}

func (r *reader) scrubPass() ScrubPass {
	return ScrubPass{Began: r.ms(), Ended: r.ms(), Objects: r.size(), Bytes: r.size()}
}
