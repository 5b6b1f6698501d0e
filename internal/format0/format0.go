// Package format0 relates the names of the first release, which wrote format 0, to today's.
// cmd/internal/format0 reads and migrates that format.
package format0

import (
	"crypto/sha256"
	"encoding/hex"

	"nova/internal/s2name"
)

// CounterKey is the row by which format 0 is recognised. It exists from a cluster's first stream
// on, no later release writes it, and the migration deletes it last.
const CounterKey = "counter/stream"

const (
	defaultBucket = "default"
	defaultBasin  = "nova-default"
	plainPrefix   = "format0-"
	hexPrefix     = "format0x-"
	hashPrefix    = "format0h-"
)

// Basin returns the basin that holds the streams of a bucket. Buckets could have any name.
func Basin(bucket string) string {
	if bucket == defaultBucket || bucket == "" {
		return defaultBasin
	}
	for _, name := range []string{bucket, plainPrefix + bucket, hexPrefix + hex.EncodeToString([]byte(bucket))} {
		if s2name.CheckBasin(name) == nil {
			return name
		}
	}
	return hashed(bucket)
}

// Stream returns today's name of a stream: its own, unless the S2 API forbids that name.
func Stream(name string) string {
	if name == "" || s2name.CheckStream(name) == nil {
		return name
	}
	return hashed(name)
}

func hashed(name string) string {
	sum := sha256.Sum256([]byte(name))
	return hashPrefix + hex.EncodeToString(sum[:16])
}
