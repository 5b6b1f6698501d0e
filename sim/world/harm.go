package world

import "slices"

// Served returns what readers get under a key: the object, a damaged copy, or nil.
func (b *Bucket) Served(key string) *Object {
	if o, harmed := b.harmed[key]; harmed {
		return o
	}
	return b.Lookup(key)
}

// IsHarmed reports whether an object is lost or damaged now.
func (b *Bucket) IsHarmed(key string) bool {
	_, harmed := b.harmed[key]
	return harmed
}

// Lose makes an object absent to every read, until it is restored or deleted. Lookup still finds
// it, so the invariants go on judging what is done to it and to its refs.
func (b *Bucket) Lose(key string) { b.harm(key, nil) }

// Damage is like Lose, but readers get other bytes.
func (b *Bucket) Damage(key string, body Body) { b.harm(key, &Object{Key: key, Body: body}) }

// Restore undoes Lose and Damage.
func (b *Bucket) Restore(key string) { delete(b.harmed, key) }

func (b *Bucket) harm(key string, served *Object) {
	if b.harmed == nil {
		b.harmed = map[string]*Object{}
	}
	b.harmed[key] = served
}

// Remove undoes World.PutObject, and reports whether the object stood. It is no change.
func (b *Bucket) Remove(key string) bool {
	i, ok := b.find(key)
	if ok {
		b.objects = slices.Delete(b.objects, i, i+1)
	}
	return ok
}

// RestoreAll undoes every Lose and Damage.
func (w *World) RestoreAll() {
	for _, b := range w.buckets {
		b.harmed = nil
	}
}

// Flipped returns the body with one bit changed in the byte at an offset.
func (b *Body) Flipped(at int64) Body {
	return Join(b.Slice(0, at), Literal(string([]byte{b.Read(at, 1)[0] ^ 1})), b.Slice(at+1, b.size-at-1))
}
