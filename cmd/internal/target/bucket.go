package target

import (
	"errors"
	"slices"
	"strings"
)

// Bucket is a bucket as flags give it: NAME, s3://NAME/PREFIX or KNOWN=s3://NAME/PREFIX, with
// gs or az in place of s3. The cluster knows a bucket for ever by its first name.
type Bucket struct{ Known, Name, Prefix, Scheme string }

// ErrBucketForm is the error of ParseBucket.
var ErrBucketForm = errors.New("give a bucket as NAME, s3://NAME/PREFIX, gs://NAME/PREFIX, az://CONTAINER/PREFIX or, after a move, " +
	"local=s3://NAME; the address of its server goes into --s3 or --cloud-endpoint, and a directory into --data")

// ParseBucket reads one of the forms of a Bucket.
func ParseBucket(text string) (Bucket, error) {
	before, path, isURL := strings.Cut(text, "://")
	known, scheme, renamed := strings.Cut(before, "=")
	if !isURL && !renamed {
		return Bucket{Known: text, Name: text}, nil
	}
	name, prefix, _ := strings.Cut(path, "/")
	if !renamed {
		known, scheme = name, before
	}
	if !slices.Contains([]string{"s3", "gs", "az"}, scheme) || name == "" || known == "" || strings.ContainsAny(name, "@:?") {
		return Bucket{}, ErrBucketForm
	}
	return Bucket{known, name, strings.TrimSuffix(prefix, "/"), scheme}, nil
}

// overlap reports whether two lists have a bucket in common, with the same folder.
func overlap(one, other string) bool {
	place := func(text string) Bucket {
		b, _ := ParseBucket(strings.TrimSpace(text)) // The flag refuses a wrong form.
		return Bucket{Name: b.Name, Prefix: b.Prefix, Scheme: strings.TrimPrefix(b.Scheme, "s3")}
	}
	for a := range strings.SplitSeq(one, ",") {
		if slices.ContainsFunc(strings.Split(other, ","), func(b string) bool { return place(a) == place(b) }) {
			return true
		}
	}
	return false
}
