package serve

import (
	"cmp"
	"slices"
	"sort"

	"nova/core"
)

// openStreams is the streams that the star has in memory, ascending by id. A stream whose writer
// record names the running epoch, and that is not here, is wholly absorbed or deleted.
type openStreams struct {
	pages   core.Results[streamPage] // none is empty
	evicted core.Ms                  // when idle streams were last dropped
}

type streamPage = core.Results[openStream]

// pageStreams bounds a page, and so what an insertion moves.
const pageStreams = 128

// index is where a stream is, or belongs.
func (b *openStreams) index(id uint64) (page, k int, found bool) {
	pages := b.pages.All()
	if len(pages) == 0 {
		return 0, 0, false
	}
	page = sort.Search(len(pages)-1, func(i int) bool { return pages[i+1].At(0).id > id })
	rows := pages[page].All()
	k, found = sort.Find(len(rows), func(i int) int { return cmp.Compare(id, rows[i].id) })
	return page, k, found
}

// find is the stream, to read it or to change it in place; nil: it is not in memory.
func (b *openStreams) find(id uint64) *openStream {
	if page, k, ok := b.index(id); ok {
		return b.pages.At(page).At(k)
	}
	return nil
}

// led is find for a stream that is claimed on the running epoch.
func (b *openStreams) led(id uint64) *openStream {
	if s := b.find(id); s != nil && !s.unclaimed {
		return s
	}
	return nil
}

func (b *openStreams) set(s openStream) {
	i, k, ok := b.index(s.id)
	if b.pages.Len() == 0 {
		b.pages.Make(1)
	}
	page := b.pages.At(i)
	if ok {
		page.Set(k, s)
		return
	}
	page.GrowIfFull(pageStreams / 8)
	if page.Insert(k, s); page.Len() == pageStreams {
		rows := page.All()
		b.pages.Set(i, resultsOf(rows[:pageStreams/2]))
		b.pages.Insert(i+1, resultsOf(rows[pageStreams/2:]))
	}
}

func (b *openStreams) drop(id uint64) {
	if i, k, ok := b.index(id); ok {
		if b.pages.At(i).Delete(k); b.pages.At(i).Len() == 0 {
			b.pages.Delete(i)
		}
	}
}

// all is a copy of the streams.
func (b *openStreams) all() (rows []openStream) {
	for _, page := range b.pages.All() {
		rows = append(rows, page.All()...)
	}
	return rows
}

func (b *openStreams) replace(rows []openStream) {
	b.pages = core.Results[streamPage]{}
	for page := range slices.Chunk(rows, pageStreams/2) {
		push(&b.pages, resultsOf(page))
	}
}

// leadsAny reports whether a stream of an append is in memory.
func (b *openStreams) leadsAny(chunks []AppendChunk) bool {
	return slices.ContainsFunc(chunks, func(c AppendChunk) bool { return b.find(c.Stream) != nil })
}

// unclaim notes that the streams' epoch is settled. Each is claimed again at its next request.
func (b *openStreams) unclaim() {
	for _, page := range b.pages.All() {
		for k := range page.Len() {
			page.At(k).unclaimed, page.At(k).slotEnd = true, 0
		}
	}
}

func (b *openStreams) count() (n int) {
	for _, page := range b.pages.All() {
		n += page.Len()
	}
	return n
}

// evictIdle drops streams that are idle and wholly absorbed, the longest idle first, until
// Dials.KeptStreams are left. It keeps those because claiming one again costs a write of the change log.
// Writer records stay: a stream leaves a chain only after the chain's cut.
func (s *Star) evictIdle(now core.Ms, e *core.Env) {
	b, idle := &s.streams, e.Dials.StreamIdle
	if (now >= b.evicted && now-b.evicted < idle/2) || s.intake.claimed {
		return
	}
	checkpoint := s.pipeline.first
	if len(s.absorber.backlog) > 0 {
		checkpoint = s.absorber.backlog[0].Slot
	}
	b.evicted = now
	surplus := b.count() - e.Dials.KeptStreams
	if surplus <= 0 {
		return
	}
	type candidate struct {
		id   uint64
		used core.Ms
	}
	var candidates []candidate
	for _, page := range b.pages.All() {
		for _, stream := range page.All() {
			if now-stream.used >= idle && stream.slotEnd <= checkpoint {
				candidates = append(candidates, candidate{stream.id, stream.used})
			}
		}
	}
	slices.SortFunc(candidates, func(x, y candidate) int { return cmp.Or(cmp.Compare(x.used, y.used), cmp.Compare(x.id, y.id)) })
	for _, c := range candidates[:min(surplus, len(candidates))] {
		b.drop(c.id)
	}
	if b.pages.Len() > b.count()/(pageStreams/4) { // Pages that are mostly empty keep their memory.
		b.replace(b.all())
	}
}

func resultsOf[T any](values []T) (r core.Results[T]) {
	r.Make(len(values))
	copy(r.All(), values)
	return r
}

func push[T any](r *core.Results[T], v T) { r.Insert(r.Len(), v) }
