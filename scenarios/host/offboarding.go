package host

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"nova/core/keys"
	"nova/prod/s2"
)

// offboard sends, in a quarter of the seeds, what an application sends when a user leaves. It measures the streams,
// asks whether they are erased, and revokes the tokens. A seed with backup copies always revokes them, so that a
// restored copy can bring one back.
func (r *run) offboard(topics []*topic) {
	u := r.newUser(95)
	defer u.over.CloseIdleConnections()
	drawn := newRand(r.seed, 83).IntN(4) == 0
	if drawn {
		u.listUsage()
		for _, t := range topics {
			u.askAboutErasure(t)
		}
	}
	if drawn || r.mirror != nil {
		u.revokeAll()
	}
}

func (u *user) revokeAll() {
	var rows []string
	u.r.s.locked(func() { rows = slices.Sorted(maps.Keys(u.r.told.rows)) })
	for _, key := range rows {
		if id, err := keys.ParseToken(key); err == nil {
			u.revoke(id)
		}
	}
}

// listUsage requires that each stream has a size, which is 0 unless one of its records is in a slot, or has been.
func (u *user) listUsage() {
	listing[s2.StreamInfo]{
		path: "/streams", basin: basin, rows: keys.Name(basin, ""), bounds: []string{"s"},
		name:    func(s s2.StreamInfo) string { return s.Name },
		visible: func(string) bool { return true },
		fits: func(s s2.StreamInfo, v version) bool {
			hadRecords := u.r.told.slottedEnd(v.streamID()) > 0
			return s.StoredBytes != nil && (hadRecords || *s.StoredBytes == 0) && u.describesAVersion(s, v.streamID())
		},
	}.walk(u, url.Values{"usage": {"true"}, "require": {"delete-stream"}})
}

// askAboutErasure claims that a stream was deleted just now. Nothing proves an erasure that soon.
func (u *user) askAboutErasure(t *topic) {
	var got s2.Erasure
	deletedAt := int64(now())
	query := url.Values{"prefix": {t.name}, "erasure": {string(s2.ErasureOfStream)}, "deleted_at": {strconv.FormatInt(deletedAt, 10)}}
	x := call(u, request{method: http.MethodGet, path: "/streams?" + query.Encode(), basin: t.in()}, "", &got)
	x.expect(func(l *ledger, w window) bool {
		name := keys.Name(t.in(), t.name)
		exists := got.State == s2.ErasureExists && got.Streams == 1 && l.had(name, w, present)
		pending := got.State == s2.ErasurePending && got.Streams == 0 && l.had(name, w, absent)
		return (exists || pending) && got.ErasedBefore <= deletedAt
	})
}
