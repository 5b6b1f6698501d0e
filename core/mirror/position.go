package mirror

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"nova/core/keys"
)

// Site stands for the address of a bucket. The nonce of a term begins with the site in which it was taken, so a
// metastore knows where it last wrote. It is empty for a term of a release up to 0.11.
type Site string

// SeveralSites is the site of a cluster with more than one bucket.
const SeveralSites Site = "*"

const siteSeparator, sitesJoiner = "@", "+"

// SiteOf takes a place such as s3://BUCKET/PREFIX. It leaves out what can differ between two addresses of one
// store: the scheme, and the path of a directory.
func SiteOf(place string) Site {
	_, bucket, _ := strings.Cut(place, "://")
	sum := sha256.Sum256([]byte(bucket))
	return Site(hex.EncodeToString(sum[:6]))
}

// NoncePrefix begins the nonces of the terms that are taken in a site.
func (s Site) NoncePrefix() string { return string(s) + siteSeparator }

// NoncePrefixOfSeveral is NoncePrefix for a process of a cluster with more than one bucket. The sites of its buckets
// follow SeveralSites, where releases up to 0.13 ignore them.
func NoncePrefixOfSeveral(sites []Site) string {
	var names []string
	for _, s := range sites {
		names = append(names, string(s))
	}
	return SeveralSites.NoncePrefix() + strings.Join(names, sitesJoiner) + siteSeparator
}

// sitesIn returns the sites of all buckets in which a term was taken, or none if its nonce does not name them.
func sitesIn(nonce string) (sites []Site) {
	names := SiteIn(strings.TrimPrefix(nonce, SeveralSites.NoncePrefix()))
	for name := range strings.SplitSeq(string(names), sitesJoiner) {
		if name != "" {
			sites = append(sites, Site(name))
		}
	}
	return sites
}

// SiteIn returns the site that the nonce of a term names.
func SiteIn(nonce string) Site {
	if site, _, isNamed := strings.Cut(nonce, siteSeparator); isNamed {
		return Site(site)
	}
	return ""
}

func (s Site) isOtherThan(other Site) bool { return s != "" && s != SeveralSites && s != other }

// order is how the newest generation and term of a bucket compare with those of a metastore.
type order uint8

const (
	unknown order = iota // the metastore has no rows, or the bucket has no object that shows it
	inEarlierGeneration
	inEarlierTerm
	inOthersTerm // the same number, with another nonce
	level
	ahead
)

func (o order) isBehind() bool {
	return o == inEarlierGeneration || o == inEarlierTerm || o == inOthersTerm
}

// compare counts a proposed term as level, whether or not its object has been written.
func (s Start) compare() order {
	generation, term := s.newest()
	switch {
	case s.Generation == 0, generation == 0:
		return unknown
	case generation < s.Generation:
		return inEarlierGeneration
	case generation > s.Generation, term > max(s.Term, s.Proposed):
		return ahead
	case term == 0 && s.Term > 0 && !s.ProposedIn.isOtherThan(s.Site): // It may have lost the term's object.
		return unknown
	case term < s.Term:
		return inEarlierTerm
	case term == s.Term && s.Nonce != "" && s.NewestNonce != "" && s.Nonce != s.NewestNonce:
		return inOthersTerm
	}
	return level
}

// newest returns the bucket's last generation, and the last term in that. Either is 0 if it has none.
func (s Start) newest() (generation uint32, term int64) {
	if g, t, err := keys.ParseTermObject(NewestTerm(s.Listed)); err == nil {
		generation, term = g, t
	}
	for _, item := range s.Listed {
		if g, err := keys.ParseGenerationObject(item.Key); err == nil && g > generation {
			generation, term = g, 0
		}
	}
	return generation, term
}
