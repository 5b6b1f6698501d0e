package keys

import "nova/core"

// Prefixes of the small objects in which running processes tell a later restore what no backup has.
// Older releases ignore them.
const (
	ReadLeasesPrefix = OwnPrefix + "lease/"
	PausesPrefix     = OwnPrefix + "pause/"
)

// AcceptsLossKey is an empty object, which says that a server has served with --accept-loss among its flags. Older
// releases ignore it.
const AcceptsLossKey = OwnPrefix + "accept-loss"

// ReadLeasesOf begins the keys of a star's read leases, which sort by generation and epoch.
func ReadLeasesOf(star string) string { return ReadLeasesPrefix + escape(star) + "/" }

// ReadLeasesOfChain begins the keys of a chain's read leases. The shortest comes first.
func ReadLeasesOfChain(star string, generation uint32, epoch uint64) string {
	return string(appendRevision(ReadLeasesOf(star), generation, int64(epoch))) + "-"
}

// ReadLease is the object that says for how long after a confirmation of its generation the star of a
// chain answers clients. See backup.ReadLease.
func ReadLease(star string, generation uint32, epoch uint64, span core.Ms) string {
	return string(appendHex([]byte(ReadLeasesOfChain(star, generation, epoch)), uint64(span), hexWidth64))
}

// ParseReadLease returns the span of a ReadLease that begins with a ReadLeasesOfChain.
func ParseReadLease(prefix, key string) (span core.Ms, err error) {
	c := keyReader{rest: key}
	c.literal(prefix)
	span = core.Ms(c.hex(hexWidth64))
	return span, c.finish("read lease", key)
}

// StarOfReadLease returns the star of a key that begins with a ReadLeasesOf.
func StarOfReadLease(key string) (star string, ok bool) {
	c := keyReader{rest: key}
	c.literal(ReadLeasesPrefix)
	star = c.name('/')
	return star, !c.bad
}

// PauseObject is the copy of a Pause row that ends at a time.
func PauseObject(q Queue, until core.Ms) string {
	return string(appendHex([]byte(PausesPrefix+q.String()+"/"), uint64(until), hexWidth64))
}

// ParsePauseObject is the inverse of PauseObject.
func ParsePauseObject(key string) (q Queue, until core.Ms, err error) {
	c := keyReader{rest: key}
	c.literal(PausesPrefix)
	q = c.queue()
	until = core.Ms(c.hex(hexWidth64))
	return q, until, c.finish("pause object", key)
}
