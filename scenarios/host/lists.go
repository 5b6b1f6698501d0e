package host

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"nova/core/format"
	"nova/core/keys"
	"nova/prod/s2"
)

// listing is one kind of list, whose items are of type T.
type listing[T any] struct {
	path, basin string
	rows        string   // the prefix of their keys
	bounds      []string // from which prefix and start_after are drawn
	name        func(T) string
	visible     func(name string) bool
	fits        func(T, version) bool
}

// walk asks for some pages. Each has, in order, only names that existed, and all that existed throughout.
func (k listing[T]) walk(u *user, query url.Values) {
	prefix, after := pick(u.rng, "", pick(u.rng, k.bounds...)), pick(u.rng, "", pick(u.rng, k.bounds...))
	for range 3 {
		var got struct {
			Streams, Basins []T
			Tokens          []T  `json:"access_tokens"`
			HasMore         bool `json:"has_more"`
		}
		limit := pick(u.rng, 0, 1, 1, 2, 3, 9, 1001)
		query["prefix"], query["start_after"], query["limit"] = []string{prefix}, []string{after}, []string{strconv.Itoa(limit)}
		x := call(u, request{method: http.MethodGet, path: k.path + "?" + query.Encode(), basin: k.basin}, "", &got)
		last, names := after, []string{}
		wanted := func(name string) bool { return strings.HasPrefix(name, prefix) && name > after && k.visible(name) }
		x.expect(func(l *ledger, w window) bool {
			for _, item := range slices.Concat(got.Streams, got.Basins, got.Tokens) {
				name := k.name(item)
				if name <= last || !wanted(name) || !l.had(k.rows+name, w, func(v version) bool { return v.exists && k.fits(item, v) }) {
					return false
				}
				last, names = name, append(names, name)
			}
			for key := range l.rows {
				name, listed := strings.CutPrefix(key, k.rows)
				owed := listed && wanted(name) && (name < last || !got.HasMore)
				if owed && !slices.Contains(names, name) && !l.wasAbsentOrDead(key, w) {
					return false
				}
			}
			most := cmp.Or(limit, s2.MaxPage)
			return len(names) == most || len(names) < most && !got.HasMore
		})
		if after = last; !got.HasMore {
			return
		}
	}
}

func (u *user) listStreams(in string) {
	tails := u.oneIn(2) && (u.may("read", target{basin: in}) || u.may("check-tail", target{basin: in}))
	listing[s2.StreamTail]{
		path: "/streams", basin: in, rows: keys.Name(in, u.autoPrefix()), bounds: []string{"s", "s/", "s/a", "/", "s1"},
		name:    func(s s2.StreamTail) string { return s.Name },
		visible: func(name string) bool { return u.may("list-streams", target{basin: in, name: u.autoPrefix() + name}) },
		fits: func(s s2.StreamTail, v version) bool {
			hasTail, lacksTail := u.r.told.hadTail(v.streamID(), s), s.ID == "" && s.MinTail == nil
			if (tails && !hasTail) || (!tails && !lacksTail) {
				return false
			}
			return u.describesAVersion(s.StreamInfo, v.streamID())
		},
	}.walk(u, url.Values{"tails": {strconv.FormatBool(tails)}})
}

// describesAVersion reports whether an entry of a list fits some descriptor that a stream has had.
func (u *user) describesAVersion(s s2.StreamInfo, stream uint64) bool {
	return slices.ContainsFunc(u.r.told.versions(keys.Stream(stream)), func(v version) bool {
		d, err := format.DecodeStream(v.val)
		return err == nil && u.describes(s, d)
	})
}

// hadTail reports whether an entry of a list with tails has a stream's id, and only records that are in slots.
func (l *ledger) hadTail(stream uint64, s s2.StreamTail) bool {
	return s.ID == strconv.FormatUint(stream, 10) && (s.MinTail == nil || *s.MinTail <= l.slottedEnd(stream))
}

// slottedEnd returns the end of the records that a stream has had in slots.
func (l *ledger) slottedEnd(stream uint64) uint64 {
	end := l.stream(stream).absorbedEnd()
	for first, places := range l.stream(stream).places { // The ledger does not see the absorbs of a second metastore.
		for _, p := range places {
			end = max(end, first+uint64(len(p.batch.Records)))
		}
	}
	return end
}

func (c credential) describes(s s2.StreamInfo, d format.Stream) bool {
	return s.Name == c.nameOf(d.Name) && s.CreatedAt.UnixMilli() == int64(d.Birth) && s.DeletedAt == nil && (s.Cipher == nil) == (d.Cipher == format.Plain)
}

func (u *user) listBasins() {
	usage := u.oneIn(3)
	listing[s2.BasinInfo]{
		path: "/basins", rows: "basin/", bounds: []string{basin, basinNames[0]},
		name:    func(b s2.BasinInfo) string { return b.Name },
		visible: func(name string) bool { return u.may("list-basins", target{basin: name}) },
		fits: func(b s2.BasinInfo, v version) bool {
			row, err := format.DecodeBasin(v.val)
			return err == nil && b.CreatedAt.UnixMilli() == int64(row.Birth) && (b.DeletedAt != nil) == isMarked(v) &&
				(b.Usage != nil) == (usage && u.may("basin-metrics", target{basin: b.Name}))
		},
	}.walk(u, url.Values{"usage": {strconv.FormatBool(usage)}})
}

func (u *user) listTokens() {
	began := now()
	listing[s2.TokenInfo]{
		path: "/access-tokens", rows: keys.Token(""), bounds: []string{"g", "g1", "t"},
		name:    func(t s2.TokenInfo) string { return t.ID },
		visible: func(id string) bool { return u.may("list-access-tokens", target{tokenID: id}) },
		fits: func(t s2.TokenInfo, v version) bool {
			return v.isToken(t) && (t.ExpiresAt == nil || t.ExpiresAt.UnixMilli() > int64(began))
		},
	}.walk(u, url.Values{})
}

func (u *user) askForLocations() {
	all := make([]s2.Location, 1)
	var x *exchange
	switch u.rng.IntN(3) {
	case 0:
		x = call(u, request{method: http.MethodGet, path: "/locations"}, "", &all)
	case 1:
		x = call(u, request{method: http.MethodGet, path: "/locations/default"}, "", &all[0])
	default:
		x = call(u, request{method: http.MethodPut, path: "/locations/default"}, `"nova"`, &all[0])
	}
	x.expect(func(*ledger, window) bool { return len(all) == 1 && all[0].Name == "nova" })
}
