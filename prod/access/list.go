package access

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"nova/prod/s2"
)

// Listing is a list operation, which shows only what a token may see.
type Listing[T any] struct {
	Op    s2.Op  // OpListBasins, OpListStreams or OpListTokens
	Basin string // of the streams
	Name  func(T) string
	Fetch func(s2.List) (page []T, more bool, err error)
}

// Page answers a list. It fetches only names within the rights, however many others exist.
func (l Listing[T]) Page(r Rights, ask s2.List) (page []T, more bool, err error) {
	if err := r.Check(l.Basin, "", l.Op); err != nil {
		return nil, false, err
	}
	for _, set := range l.visible(r, Set{Name: ask.Prefix, IsPrefix: true}) {
		part := s2.List{Prefix: set.Name, StartAfter: ask.StartAfter, Limit: 1}
		if set.IsPrefix {
			part.Limit = max(ask.Limit-len(page), 1)
		}
		found, more, err := l.Fetch(part)
		if err != nil {
			return nil, false, err
		}
		for _, item := range found {
			if name := l.Name(item); set.covers(Set{Name: name}) {
				page, ask.StartAfter = append(page, item), name // Later sets may lie within this one.
			}
		}
		if more && set.IsPrefix || len(page) > ask.Limit {
			return page[:min(len(page), ask.Limit)], true, nil
		}
	}
	return page, false, nil
}

// Scope returns a short text that is equal for lists that may show the same names.
func (l Listing[T]) Scope(r Rights, prefix string) string {
	text := fmt.Appendf(nil, "%q %q", l.Basin, r.AutoPrefix)
	for _, set := range l.visible(r, Set{Name: prefix, IsPrefix: true}) {
		text = fmt.Appendf(text, " %q %t", set.Name, set.IsPrefix)
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:6])
}

// visible returns the parts of a set that the rights may list, in order.
func (l Listing[T]) visible(r Rights, asked Set) (sets []Set) {
	for _, g := range r.Grants {
		set := map[s2.Op]Set{s2.OpListBasins: g.Basins, s2.OpListStreams: g.Streams, s2.OpListTokens: g.Tokens}[l.Op]
		switch {
		case set == Set{} || !g.covers(Grant{Ops: OpsOf(l.Op), Basins: Set{Name: l.Basin}}):
		case set.covers(asked):
			return []Set{asked}
		case asked.covers(set):
			sets = append(sets, set)
		}
	}
	slices.SortFunc(sets, func(a, b Set) int { return strings.Compare(a.Name, b.Name) })
	return sets
}
