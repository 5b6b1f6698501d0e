package keys

import "nova/core"

// Rows that have no parameter.
const (
	GenerationKey = "generation" // of the cluster; a restore of the metastore raises it
	ClusterKey    = "cluster"    // whose rows these are, and which stores are theirs
	ErasedKey     = "erased"     // a time: the records of all streams that were deleted before it are gone
)

// Star is the registration of a star. The row is leased: it stands while the star
// is alive.
func Star(star string) string { return "star/" + escape(star) }

// ParseStar is the inverse of Star.
func ParseStar(key string) (star string, err error) { return parseName("star/", key) }

// StarsRange holds every Star row.
func StarsRange() (from, end string) { return prefixRange("star/") }

// Decommission is the irrevocable record of a star that is being decommissioned, or was.
// No star of that name registers or mints again.
func Decommission(star string) string { return "gone/" + escape(star) }

// ParseDecommission is the inverse of Decommission.
func ParseDecommission(key string) (star string, err error) { return parseName("gone/", key) }

// DecommissionsRange holds every Decommission row.
func DecommissionsRange() (from, end string) { return prefixRange("gone/") }

// Auditor is the registration of an auditor; leased like a star's.
func Auditor(id string) string { return "auditor/" + escape(id) }

// ParseAuditor is the inverse of Auditor.
func ParseAuditor(key string) (id string, err error) { return parseName("auditor/", key) }

// AuditorsRange holds every Auditor row.
func AuditorsRange() (from, end string) { return prefixRange("auditor/") }

// The last part of the keys of a chain's three rows.
const (
	PartConst = "const"
	PartHead  = "head"
	PartTrim  = "trim"
)

// chainKey is a key under a chain's prefix. The capacity holds the key of a usual
// star, so that its bytes stay on the stack until they become a string.
func chainKey(star string, epoch uint64, last string) string {
	b := append(make([]byte, 0, 96), "chain/"...)
	b = append(append(b, escape(star)...), '/')
	b = append(appendHex(b, epoch, hexWidth64), '/')
	return string(append(b, last...))
}

// ChainConst is the chain's row that never changes: class, bucket set, pipeline.
func ChainConst(star string, epoch uint64) string { return chainKey(star, epoch, PartConst) }

// ChainHead is the chain's row with state, checkpoint and cut.
func ChainHead(star string, epoch uint64) string { return chainKey(star, epoch, PartHead) }

// ChainTrim is the chain's row with the cursors trimmed and rewritten.
func ChainTrim(star string, epoch uint64) string { return chainKey(star, epoch, PartTrim) }

// ParseChain is the inverse of ChainConst, ChainHead and ChainTrim. part is
// PartConst, PartHead or PartTrim.
func ParseChain(key string) (star string, epoch uint64, part string, err error) {
	c := keyReader{rest: key}
	c.literal("chain/")
	star = c.name('/')
	epoch = c.hex(hexWidth64)
	c.literal("/")
	switch part = c.remainder(); part {
	case PartConst, PartHead, PartTrim:
	default:
		c.bad = true
	}
	if err = c.finish("chain", key); err != nil {
		return "", 0, "", err
	}
	return star, epoch, part, nil
}

// ChainRows holds the three rows of one chain.
func ChainRows(star string, epoch uint64) (from, end string) {
	return prefixRange(ChainPrefix(star, epoch))
}

// StarChainsRange holds the rows of every chain of a star, by epoch.
func StarChainsRange(star string) (from, end string) {
	return prefixRange("chain/" + escape(star) + "/")
}

// ChainsRange holds the rows of every chain.
func ChainsRange() (from, end string) { return prefixRange("chain/") }

// Mint is the row that holds a star's newest epoch of a class.
func Mint(star string, c core.Class) string { return "mint/" + escape(star) + "/" + c.String() }

// ParseMint is the inverse of Mint.
func ParseMint(key string) (star string, class core.Class, err error) {
	c := keyReader{rest: key}
	c.literal("mint/")
	star = c.name('/')
	switch c.remainder() {
	case core.Standard.String():
		class = core.Standard
	case core.Express.String():
		class = core.Express
	default:
		c.bad = true
	}
	return star, class, c.finish("mint", key)
}

// StarMintsRange holds every class's Mint row of a star.
func StarMintsRange(star string) (from, end string) { return prefixRange("mint/" + escape(star) + "/") }

// MintsRange holds the Mint rows of every star.
func MintsRange() (from, end string) { return prefixRange("mint/") }

// Name is the row that holds the id of the stream with a bucket and a name. Names stand in the
// order of their bytes, as clients list them.
func Name(bucket, name string) string { return "name/" + escape(bucket) + "/" + name }

// ParseName is the inverse of Name.
func ParseName(key string) (bucket, name string, err error) {
	c := keyReader{rest: key}
	c.literal("name/")
	bucket = c.name('/')
	name, c.rest = c.rest, ""
	if err = c.finish("name", key); err != nil {
		return "", "", err
	}
	return bucket, name, nil
}

// BucketNamesRange holds every name of a bucket.
func BucketNamesRange(bucket string) (from, end string) {
	return prefixRange("name/" + escape(bucket) + "/")
}

// NamesRange holds every name.
func NamesRange() (from, end string) { return prefixRange("name/") }

// Basin is the row of a bucket's configuration.
func Basin(bucket string) string { return "basin/" + escape(bucket) }

// ParseBasin is the inverse of Basin.
func ParseBasin(key string) (bucket string, err error) { return parseName("basin/", key) }

// BasinsRange holds every Basin row.
func BasinsRange() (from, end string) { return prefixRange("basin/") }

func parseName(prefix, key string) (string, error) {
	c := keyReader{rest: key}
	c.literal(prefix)
	name := c.name(0)
	return name, c.finish(prefix, key)
}

func perChainKey(prefix, star string, epoch uint64) string {
	return prefix + escape(star) + "/" + hex(epoch)
}

func parsePerChainKey(prefix, key string) (star string, epoch uint64, err error) {
	c := keyReader{rest: key}
	c.literal(prefix)
	star = c.name('/')
	epoch = c.hex(hexWidth64)
	return star, epoch, c.finish(prefix, key)
}

// ChainLease is the row that lets only one settle rewrite at a time run on a chain.
func ChainLease(star string, epoch uint64) string { return perChainKey("lease/chain/", star, epoch) }

// ParseChainLease is the inverse of ChainLease.
func ParseChainLease(key string) (star string, epoch uint64, err error) {
	return parsePerChainKey("lease/chain/", key)
}

// SettleClaim is the row that lets only one process at a time settle a chain.
func SettleClaim(star string, epoch uint64) string { return perChainKey("lease/settle/", star, epoch) }

// ParseSettleClaim is the inverse of SettleClaim.
func ParseSettleClaim(key string) (star string, epoch uint64, err error) {
	return parsePerChainKey("lease/settle/", key)
}
