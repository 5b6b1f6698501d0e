package cheapstore

import (
	"slices"
	"sort"
)

// pageLimit is the length at which a page is split.
const pageLimit = 512

// sortedPaths is a set in pages, so that a change among a million paths moves only a few. No page is empty.
type sortedPaths [][]string

// seek returns the position of the first path at or after one. The page is len(s) if there is none.
func (s sortedPaths) seek(path string) (page, index int) {
	page = sort.Search(len(s), func(i int) bool { return s[i][len(s[i])-1] >= path })
	if page < len(s) {
		index, _ = slices.BinarySearch(s[page], path)
	}
	return page, index
}

// next returns the first path at or after one, or "".
func (s sortedPaths) next(path string) string {
	if page, i := s.seek(path); page < len(s) {
		return s[page][i]
	}
	return ""
}

// with adds a path that the set lacks.
func (s sortedPaths) with(path string) sortedPaths {
	if len(s) == 0 {
		return sortedPaths{{path}}
	}
	page, i := s.seek(path)
	if page == len(s) {
		page, i = page-1, len(s[page-1])
	}
	paths := slices.Insert(s[page], i, path)
	if len(paths) < pageLimit {
		return slices.Replace(s, page, page+1, paths)
	}
	return slices.Replace(s, page, page+1, paths[:pageLimit/2], slices.Clone(paths[pageLimit/2:]))
}

// without removes a path that the set has.
func (s sortedPaths) without(path string) sortedPaths {
	page, i := s.seek(path)
	if len(s[page]) == 1 {
		return slices.Delete(s, page, page+1)
	}
	s[page] = slices.Delete(s[page], i, i+1)
	return s
}
