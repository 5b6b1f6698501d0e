package host

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"nova/core/format"
	"nova/core/keys"
	"nova/prod/s2"
	"nova/sim/world"
)

// edit is a request that may create or configure a stream or a basin.
// Invariant: each write of their settings is what an undecided edit makes of the row before it.
type edit struct {
	window
	method   string // POST, PUT or PATCH
	needs    string // for a first use, the basin's setting that permits it
	settings settings
	answered span // from its request to its answer; zero: there is none
	decided  bool // by that answer
}

// noteAnswer takes the status of the answer to an edit that was sent at a time.
func (e *edit) noteAnswer(sent time.Time, status int) {
	e.answered, e.decided = since(sent), status < http.StatusInternalServerError && status != http.StatusRequestTimeout
}

func (e *edit) String() string { return e.method + " " + e.settings.json() }

// noteEdit enters a request that is about to be sent, if it is an edit.
func (l *ledger) noteEdit(x *exchange, q request, header http.Header) *edit {
	e, key := &edit{window: x.window, method: q.method, settings: x.fields}, keys.Name(x.basin, x.name)
	switch x.route {
	case "POST /v1/basins", "PUT /v1/basins/{basin}":
		key, e.settings = keys.Basin(x.basin), x.fields.part("config")
	case "PATCH /v1/basins/{basin}":
		key = keys.Basin(x.basin)
	case "POST /v1/streams":
		e.settings = x.fields.part("config")
	case "PUT /v1/streams/{stream}", "PATCH /v1/streams/{stream}":
	case appendRoute, readRoute, tailRoute:
		e.method, e.needs, e.settings = http.MethodPost, onRead, nil
		if x.route == appendRoute {
			e.needs = onAppend
		}
		if x.user.may("append", x.target) || x.user.may("create-stream", x.target) {
			e.settings = parseSettings([]byte(header.Get(s2.StreamConfigHeader)))
		}
	default:
		return e
	}
	if !x.denied && key != keys.Basin(basin) { // Stars configure that one.
		l.edits[key] = append(l.edits[key], e)
	}
	return e
}

// explains reports whether an edit fits a write. A directed test may write rows without any. After a fault, the
// write may follow an undecided answer. It may follow a decided one only if it replaces no other settings: a try
// that was given up compares the row's revision, which a missing or unchanged row still has.
func (l *ledger) explains(key string, created, replaces bool, fits func(*edit) bool) bool {
	return l.edits[key] == nil || slices.ContainsFunc(l.edits[key], func(e *edit) bool {
		ofKind := e.method == http.MethodPut || created == (e.method == http.MethodPost)
		if !ofKind || !fits(e) || (e.decided && replaces) {
			return false
		}
		return e.answered == span{} || l.faults.excuses(lateWrite, e.answered, (*injection).delaysStars)
	})
}

// result is what the edit leaves of some settings, without the defaults.
func (e *edit) result(old settings) settings {
	if e.method == http.MethodPatch {
		return old.with(e.settings)
	}
	kept := settings{}
	if cipher, has := old[streamCipher]; has { // Only null removes a basin's cipher.
		kept[streamCipher] = cipher
	}
	return kept.with(e.settings)
}

// turns reports whether an edit turns one descriptor into another, by defaults that the basin has had since it was sent.
func (l *ledger) turns(e *edit, from, to format.Stream) bool {
	return slices.ContainsFunc(l.during(keys.Basin(to.Bucket), l.end(e.window)), func(v version) bool {
		return v.exists && maps.Equal(settingsOf(to), e.result(settingsOf(from)).ofStreamIn(v.basinSettings()))
	})
}

func (l *ledger) judgeDescriptor(c *world.Change) {
	d, _ := format.DecodeStream(c.Val) // The laws judge the encoding.
	old, _ := format.DecodeStream(c.Was)
	row, _ := l.s.world.Meta.Lookup(keys.Basin(d.Bucket))
	in, has := version{val: row.Val}.basinSettings(), settingsOf(d)
	if !c.New && d.Class != old.Class {
		l.faults.noteForAll(classChanged, c.Key, followsWithin*time.Millisecond)
	}
	fits := func(e *edit) bool { return l.turns(e, old, d) && d.Cipher == old.Cipher }
	switch {
	case d.Deleted:
		id, _ := keys.ParseStream(c.Key)
		l.stream(id).doomed = true // The laws judge why.
		return
	case c.New:
		fits = func(e *edit) bool {
			return in != nil && (e.needs == "" || in[e.needs] == "true") &&
				maps.Equal(has, e.settings.ofStreamIn(in)) && (d.Cipher == format.Plain) == (in[streamCipher] == "")
		}
	}
	if !l.explains(keys.Name(d.Bucket, d.Name), c.New, !c.New && !maps.Equal(has, settingsOf(old)), fits) {
		l.sayf("stream %s/%s: no request makes %v of %v in a basin with %v: %v", d.Bucket, d.Name, has, settingsOf(old), in, l.edits[keys.Name(d.Bucket, d.Name)])
	}
}

func (l *ledger) judgeBasin(c *world.Change) {
	old, has := version{val: c.Was}.basinSettings(), version{val: c.Val}.basinSettings()
	fits := func(e *edit) bool { return (c.New || old != nil) && maps.Equal(has, e.result(old).ofBasin()) }
	if has != nil && !l.explains(c.Key, c.New, !c.New && !maps.Equal(has, old), fits) {
		l.sayf("%s: no request makes %v of %v", c.Key, has, old)
	}
}

// hadStream reports whether a name had a fitting stream in a window.
func (l *ledger) hadStream(basin, name string, w window, fits func(format.Stream) bool) bool {
	return l.had(keys.Name(basin, name), w, func(name version) bool {
		return name.exists && l.had(keys.Stream(name.streamID()), w, func(v version) bool {
			d, err := format.DecodeStream(v.val)
			return err == nil && !d.Deleted && fits(d)
		})
	})
}

// followsWithin is how soon appends follow a change of their stream or basin, in milliseconds (docs/api.md).
const followsWithin = 1100

// fitsTimestamps reports whether a batch's stored timestamps follow from a setting that its stream has
// had lately. A star that cannot read the metastore goes on with an older one.
func (l *ledger) fitsTimestamps(p place, floor uint64) bool {
	versions := l.versions(keys.Stream(p.chunk.Stream))
	for i, v := range slices.Backward(versions) {
		if d, err := format.DecodeStream(v.val); err == nil && v.at <= p.at && p.follows(d.Timestamps, floor) {
			outdated := i+1 < len(versions) && versions[i+1].at+followsWithin < p.batch.sentAt
			return !outdated || l.faults.excuses(oldSettings, span{time.UnixMilli(int64(p.batch.sentAt)), time.UnixMilli(int64(p.at))}, (*injection).hindersStars)
		}
	}
	return false
}

func (p place) follows(rule format.Timestamps, floor uint64) bool {
	for i, r := range p.batch.Records {
		least, most := uint64(p.batch.sentAt), uint64(p.at)
		switch {
		case r.Timestamp == nil && rule.Mode == format.ClientRequire:
			return false
		case r.Timestamp == nil || rule.Mode == format.Arrival:
		case rule.Uncapped:
			least, most = *r.Timestamp, *r.Timestamp
		default:
			least, most = min(least, *r.Timestamp), min(most, *r.Timestamp)
		}
		stamp := max(floor, p.stamps[i])
		if stamp < least || stamp > max(floor, most) {
			return false
		}
		floor = stamp
	}
	return true
}

// lacksTimestamp reports whether an error is the just refusal of one of some batches, by a stream that
// requires timestamps or by the one that they would have created.
func (x *exchange) lacksTimestamp(l *ledger, w window, err error, batches ...*sentBatch) bool {
	lacks := func(b *sentBatch) bool {
		return slices.ContainsFunc(b.Records, func(r s2.AppendRecord) bool { return r.Timestamp == nil })
	}
	if !s2.HasCode(err, s2.CodeInvalid) || !slices.ContainsFunc(batches, lacks) {
		return false
	}
	return l.hadStream(x.basin, x.name, w, func(d format.Stream) bool { return d.Timestamps.Mode == format.ClientRequire }) ||
		x.wouldCreate(l, w, func(s settings) bool { return s[stampMode] == stampModes[format.ClientRequire] })
}

// wouldCreate reports whether a first use could have created a fitting stream.
func (x *exchange) wouldCreate(l *ledger, w window, fits func(settings) bool) bool {
	return l.had(keys.Name(x.basin, x.name), w, absent) && l.had(keys.Basin(x.basin), w, func(v version) bool {
		in := v.basinSettings()
		return in[x.edit.needs] == "true" && fits(x.edit.settings.ofStreamIn(in))
	})
}
