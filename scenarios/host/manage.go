package host

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/prod/s2"
)

// The names that managers use begin with each other, and with those of the topics.
var (
	basinNames  = []string{basin + "-a", basin + "-ab"}
	streamNames = []string{"s/", "s/ab", "/", "s/ %2F+?é\U0010ffff"}
)

// expect judges an answer: a success by a condition on the catalog, and an error by judgeError.
func (x *exchange) expect(holds func(l *ledger, w window) bool) {
	x.judge(func(l *ledger, w window) {
		if x.err != nil {
			x.judgeError(l, w, x.err)
		} else if !holds(l, w) {
			l.sayf("%s, basin %s: no value that the rows had meanwhile, and that the change log has, fits the answer %.1000s", x.what, x.basin, x.text)
		}
	})
}

// expectCreate is expect for a request that must not replace a row.
func (x *exchange) expectCreate(key string, holds func(l *ledger, w window) bool) {
	if s2.HasCode(x.err, s2.CodeExists) {
		x.err = nil
		x.expect(func(l *ledger, w window) bool { return l.had(key, w, present) })
		return
	}
	x.expect(func(l *ledger, w window) bool {
		return holds(l, w) && slices.ContainsFunc(l.during(key, w), l.absentOrDead(w))
	})
}

// nothing is the type of an answer whose body is not read.
type nothing struct{}

func (u *user) createStream(basin, name string, s settings) error {
	var got s2.StreamInfo
	q := request{method: http.MethodPost, path: "/streams", basin: basin, header: []string{"S2-Request-Token", pick(u.rng, "", fmt.Sprint(u.rng.Uint64()))}}
	x := call(u, q, fmt.Sprintf(`{"stream":%s,"config":%s}`, encodeJSON(u.nameOf(name)), s.json()), &got)
	err := x.err
	x.expectCreate(keys.Name(basin, name), func(l *ledger, w window) bool {
		return l.hadStream(basin, name, w, func(d format.Stream) bool { return l.turns(x.edit, d, d) && u.describes(got, d) })
	})
	return err
}

// configure sends PUT, PATCH or GET for a stream's settings.
func (u *user) configure(method, basin, name string, s settings) {
	var got settings
	var body string
	if s != nil {
		body = s.json()
	}
	x := call(u, request{method: method, path: u.streamPath(name), basin: basin}, body, &got)
	x.expect(func(l *ledger, w window) bool {
		return (s == nil || l.hadStream(basin, name, w, func(d format.Stream) bool { return l.turns(x.edit, d, d) })) &&
			(method == http.MethodPut || l.hadStream(basin, name, w, func(d format.Stream) bool { return maps.Equal(got, settingsOf(d)) }))
	})
}

func (u *user) showStream(basin, name string) { u.configure(http.MethodGet, basin, name, nil) }

// atOnce has two users do something at the same time.
func (u *user) atOnce(do func(*user)) {
	var both sync.WaitGroup
	for range 2 {
		v := u.as(u.credential)
		both.Go(func() { do(v) })
	}
	both.Wait()
}

// tune changes the settings of a topic under its users.
func (u *user) tune(t *topic) {
	u.atOnce(func(v *user) { v.configure(http.MethodPatch, t.in(), t.name, v.drawSettings(true)) })
	if u.oneIn(3) {
		u.configure(http.MethodPut, t.in(), t.name, t.settings().with(u.drawSettings(false)))
	}
}

// deleteStream deletes the stream that has a name now, and no successor. Others ask for the stream
// meanwhile, so that some do between the deletion and its entry in the change log.
func (u *user) deleteStream(basin, name string) {
	var id uint64
	u.r.s.locked(func() {
		row, _ := u.r.s.world.Meta.Lookup(keys.Name(basin, name))
		id = version{val: row.Val}.streamID()
		u.r.told.asks(law.Ask{Stream: id, Delete: true})
	})
	if id != 0 && u.r.net.faulty.Load() {
		u.r.net.begin(logSlow, 100*time.Millisecond)
	}
	var others sync.WaitGroup
	defer others.Wait()
	for i := 0; i < 6 && id != 0; i++ {
		other := u.as(u.credential)
		others.Go(func() {
			other.pause(100 * time.Millisecond)
			other.showStream(basin, name)
		})
	}
	header := []string{"If-Match", strconv.FormatUint(id, 10)}
	x := call[nothing](u, request{method: http.MethodDelete, path: u.streamPath(name), basin: basin, header: header}, "", nil)
	if s2.HasCode(x.err, s2.CodeStreamNotFound) {
		x.err = nil
	}
	x.expect(func(l *ledger, w window) bool {
		l.stream(id).deleted = l.stale == 0 && w.fresh == w.call
		return l.had(keys.Name(basin, name), w, func(v version) bool { return v.streamID() != id || id == 0 })
	})
}

// operate disturbs the stream of a topic under its users: it deletes it, or moves it to the other class.
func (u *user) operate(t *topic) {
	var exists bool
	u.r.s.locked(func() { exists = u.r.told.id(t.name) != 0 })
	switch s := t.settings(); {
	case !exists:
		_ = u.createStream(basin, t.name, s) // The next turn tries again.
	case u.oneIn(2) || u.r.shape.weather == calm: // See drawSettings.
		u.deleteStream(basin, t.name)
		_ = u.createStream(basin, t.name, s)
	default:
		s[storageClass] = pick(u.rng, `"standard"`, `"express"`)
		u.configure(http.MethodPatch, basin, t.name, s)
	}
}

// manage does something with a basin or a stream that nobody appends to.
func (u *user) manage() {
	in, name := pick(u.rng, basin, basinNames[0], pick(u.rng, basinNames...)), pick(u.rng, streamNames...)
	if !u.canName(name) {
		name = "s/ab"
	}
	s := u.drawSettings(false)
	switch u.rng.IntN(13) {
	case 0:
		_ = u.createStream(in, name, s) // It is judged, and nothing depends on it.
	case 1:
		u.configure(http.MethodPut, in, name, s)
	case 2:
		u.tune(&topic{basin: in, name: name})
	case 3:
		u.showStream(in, name)
	case 4:
		if u.oneIn(2) {
			in = basin
			_ = u.createStream(in, name, s)
		}
		u.deleteStream(in, name)
	case 5:
		u.listStreams(in)
	case 6:
		u.listBasins()
	case 7:
		u.appendNothing(pick(u.rng, basinNames...), name)
	case 8:
		for range 4 {
			u.as(u.r.admin).askWrongly()
		}
	case 9:
		u.askForLocations()
	default:
		u.manageBasin(pick(u.rng, basinNames...))
	}
}

func isMarked(v version) bool {
	b, err := format.DecodeBasin(v.val)
	return err == nil && b.DeletedAt != 0
}

func (u *user) manageBasin(name string) {
	switch method := pick(u.rng, "POST", "POST", "PUT", "PUT", "PATCH", "PATCH", "GET", "DELETE"); method {
	case http.MethodDelete:
		_ = u.deleteBasin(name, nil) // It is judged, and nothing depends on it.
	default:
		u.atOnce(func(v *user) { _ = v.configureBasin(method, name, v.drawBasinSettings(method == http.MethodPatch)) })
	}
}

// configureBasin sends POST, PUT, PATCH or GET for a basin's settings.
func (u *user) configureBasin(method, name string, s settings) error {
	q, whole := request{method: method, path: "/basins/" + name}, s.within("config")
	u.maySet(whole, false, "location", `"nova"`)
	if method == http.MethodPost {
		q.path, whole["basin"] = "/basins", strconv.Quote(name)
	}
	var got settings
	x := call(u, q, map[string]string{"POST": whole.json(), "PUT": whole.json(), "PATCH": s.json()}[method], &got)
	fits := func(v version) bool {
		has := v.basinSettings()
		shown := maps.Equal(has, got.ofBasin()) || got["name"] == strconv.Quote(name)
		return has != nil && shown && (method == http.MethodGet || maps.Equal(has, x.edit.result(has).ofBasin()))
	}
	err, holds := x.err, func(l *ledger, w window) bool { return l.had(keys.Basin(name), w, fits) }
	if method == http.MethodPost {
		x.expectCreate(keys.Basin(name), holds)
	} else {
		x.expect(holds)
	}
	return err
}

func (u *user) deleteBasin(name string, at *node) error {
	u.r.s.locked(func() { u.r.told.doomBasin(name) })
	x := call[nothing](u, request{method: http.MethodDelete, path: "/basins/" + name, to: at}, "", nil)
	x.expect(func(l *ledger, w window) bool { return l.had(keys.Basin(name), w, isMarked) })
	return x.err
}

// appendNothing sends no lines. That creates a missing stream if its basin says so.
func (u *user) appendNothing(in, name string) {
	header := []string{"Content-Type", s2.Text.ContentType()}
	var got s2.LinesAck
	x := call(u, request{method: http.MethodPost, path: u.streamPath(name) + "/records", basin: in, header: header}, "", &got)
	x.expect(func(l *ledger, w window) bool {
		return got == s2.LinesAck{} && l.had(keys.Name(in, name), w, func(v version) bool { return v.streamID() == x.stream })
	})
}
