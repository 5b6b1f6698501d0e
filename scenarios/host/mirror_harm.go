package host

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/mirror"
	"nova/prod/store"
	"nova/sim/world"
)

// storedObject is an object of the copy, with its key in the cluster.
type storedObject struct {
	*world.Object
	in  *world.World
	key string
}

// harmedObject is what was left of an object: nil, if it was deleted.
type harmedObject struct {
	storedObject
	left *world.Object
}

// objects returns those of the copy, in the order of their keys. The lock of its stores is held.
func (m *mirrored) objects() (all []storedObject) {
	for _, w := range []*world.World{m.s.world, m.s.beside} {
		for i, b := 0, w.Bucket(home); i < b.Len(); i++ {
			o := storedObject{b.Object(i), w, b.Object(i).Key}
			if w == m.s.beside {
				_, o.key, _ = strings.Cut(o.Key, "/")
			}
			all = append(all, o)
		}
	}
	return all
}

// state returns the copy's newest state, which is empty if it is damaged, and a listing.
func (m *mirrored) state() (state mirror.State, listed []core.Item) {
	m.s.locked(func() {
		for _, o := range m.objects() {
			if listed = append(listed, core.Item{Key: o.key, Size: o.Size()}); strings.HasPrefix(o.key, mirror.StatesPrefix) {
				val, _ := format.Unseal(o.key, o.Body.Read(0, o.Size()))
				state = mirror.State{}
				_ = json.Unmarshal([]byte(val), &state)
			}
		}
	})
	return state, listed
}

// harm waits for a copy. Then it fills the bucket for a while, or damages some objects.
func (m *mirrored) harm(rng *rand.Rand, usersWork time.Duration) {
	for waited, made := 0, false; !made && waited < 100; waited++ {
		time.Sleep(100 * time.Millisecond)
		m.r.s.locked(func() { made = m.promised >= 0 })
	}
	time.Sleep(upTo(rng, pick(rng, time.Millisecond, usersWork)))
	if rng.IntN(5) == 0 {
		m.r.s.locked(func() { m.harms, m.mended = m.harms+1, m.mended+1 }) // It hinders a run, and damages nothing.
		m.full.Store(true)
		time.Sleep(upTo(rng, 10*time.Second))
		m.full.Store(false)
		return
	}
	m.damageNow(rng)
}

// damageNow damages the copy, if there is one.
func (m *mirrored) damageNow(rng *rand.Rand) {
	m.r.s.locked(func() {
		if m.promised >= 0 {
			m.harms++
			m.s.locked(func() { m.damage(rng) })
		}
	})
}

// damage flips a byte of some objects, shortens them or deletes them. The locks of both stores are held.
func (m *mirrored) damage(rng *rand.Rand) {
	const identity = store.Reserved + "cluster"
	for range 1 + rng.IntN(4) {
		prefix := pick(rng, keys.SlotsPrefix, keys.SlotsPrefix, keys.SlotsPrefix, "data/", "data/", keys.ManifestsPrefix, keys.PartsPrefix, keys.LogsPrefix, mirror.StatesPrefix, identity)
		kind := slices.DeleteFunc(m.objects(), func(o storedObject) bool {
			return !strings.HasPrefix(o.key, prefix) || slices.ContainsFunc(m.harmed, func(h harmedObject) bool { return h.key == o.key && h.left == o.Object })
		})
		if len(kind) == 0 {
			continue
		}
		o := pick(rng, kind...)
		body, bucket := []byte(o.Body.Read(0, o.Size())), o.in.Bucket(home)
		bucket.Remove(o.Key)
		switch rng.IntN(4) {
		case 0:
		case 1:
			o.in.PutObject(home, o.Key, world.Literal(string(body[:len(body)/2])), o.Born)
		default:
			body[rng.IntN(len(body))] ^= 4 // Not the bit of bodyDamaged, which could undo it.
			o.in.PutObject(home, o.Key, world.Literal(string(body)), o.Born)
		}
		m.harmed = append(m.harmed, harmedObject{o, bucket.Lookup(o.Key)})
	}
}

// isDamaged reports whether the copy is not whole, or the harm to one of its objects still lasts.
func (m *mirrored) isDamaged() (damaged bool) {
	state, listed := m.state()
	m.s.locked(func() {
		damaged = state.Whole == "" || len(state.Among(listed)) < len(state.Objects) || slices.ContainsFunc(m.harmed, func(h harmedObject) bool {
			needed := h.key == store.Reserved+"cluster" || len(state.Among([]core.Item{{Key: h.key, Size: h.Size()}})) > 0
			return needed && h.in.Bucket(home).Lookup(h.Key) == h.left
		})
	})
	return damaged
}

// vanish empties the bucket, as a volume that is not mounted does.
func (m *mirrored) vanish() {
	m.s.locked(func() {
		for _, o := range m.objects() {
			o.in.Bucket(home).Remove(o.Key)
		}
	})
}
