package backup

import (
	"slices"

	"nova/core/format"
	"nova/core/keys"
)

// Link is a name in a log object: see names.go.
type Link struct {
	From string
	To   format.LogName
}

// IsLogAfter reports whether a key is that of a log object which a restore from a backup reads. The backup covers the
// earlier ones.
func IsLogAfter(key string, b keys.Backup) bool {
	generation, stamp, err := keys.ParseLog(key)
	return err == nil && generation == b.Generation && stamp > b.Rev
}

// LinksIn returns the names in the log object with a key that a restore from a backup needs.
func LinksIn(key string, object *format.LogObject, since keys.Backup) (links []Link) {
	for _, name := range object.Earlier {
		if IsLogAfter(name.Key, since) {
			links = append(links, Link{key, name})
		}
	}
	return links
}

// Unlisted returns the named objects that are not among the listed ones, which are sorted. No listing is atomic, so the
// caller asks the stores for each before it reports a loss.
//
// Of the objects with one stamp and term, only the last one's names count. Its flush has read the copies first, so it
// has the changes of the objects that only the others name. A copy of a running cluster may lack those objects.
func Unlisted(listed []string, links []Link) (absent []string) {
	for _, l := range links {
		from, _ := slices.BinarySearch(listed, l.From)
		isLast := from+1 == len(listed) || !haveOneStamp(l.From, listed[from+1])
		if _, isListed := slices.BinarySearch(listed, l.To.Key); isLast && !isListed {
			absent = append(absent, l.To.Key)
		}
	}
	slices.Sort(absent)
	return slices.Compact(absent)
}

// haveOneStamp reports whether two log objects have the same stamp and term.
func haveOneStamp(a, b string) bool {
	_, stampA, termA, _ := keys.ParseLogInTerm(a) // A key that does not parse has stamp 0, and no names.
	_, stampB, termB, _ := keys.ParseLogInTerm(b)
	return stampA == stampB && termA == termB
}
