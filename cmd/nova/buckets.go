package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"
)

// bucketAddress is a bucket as flags give it: NAME, s3://NAME/PREFIX or KNOWN=s3://NAME/PREFIX, with
// gs or az in place of s3. The cluster knows a bucket for ever by its first name.
type bucketAddress struct{ known, name, prefix, scheme string }

func parseBucket(text string) (bucketAddress, error) {
	before, path, isURL := strings.Cut(text, "://")
	known, scheme, renamed := strings.Cut(before, "=")
	if !isURL && !renamed {
		return bucketAddress{known: text, name: text}, nil
	}
	name, prefix, _ := strings.Cut(path, "/")
	if !renamed {
		known, scheme = name, before
	}
	if _, ofCloud := clouds[scheme]; scheme != "s3" && !ofCloud || name == "" || known == "" || strings.ContainsAny(name, "@:") {
		return bucketAddress{}, errBucketForm
	}
	return bucketAddress{known, name, strings.TrimSuffix(prefix, "/"), scheme}, nil
}

var errBucketForm = errors.New("give a bucket as NAME, s3://NAME/PREFIX, gs://NAME/PREFIX, az://CONTAINER/PREFIX or, after a move, local=s3://NAME; the address of its server goes into --s3 or --cloud-endpoint, and a directory into --data")

// bucketList is a flag of buckets. It prints them as they were given.
type bucketList struct {
	pflag.Value
	given *[]string
	known *[]string
	of    *clusterFlags // has the addresses of all such flags
}

func (c *clusterFlags) bucketsVar(f *pflag.FlagSet, known *[]string, name string, defaults []string, usage string) {
	given := f.StringSlice(name, defaults, usage)
	*known = defaults
	f.Lookup(name).Value = &bucketList{f.Lookup(name).Value, given, known, c}
}

func (l *bucketList) Set(text string) error {
	if err := l.Value.Set(text); err != nil {
		return err
	}
	*l.known = nil
	for _, bucket := range *l.given {
		address, err := parseBucket(bucket)
		if err != nil {
			return err
		}
		*l.known, l.of.addresses = append(*l.known, address.known), append(l.of.addresses, address)
	}
	return nil
}

// locateBuckets returns the prefix of all keys, and the present name of each bucket.
func (s *s3Flags) locateBuckets() (prefix string, names map[string]string, err error) {
	prefix, names = s.keyPrefix, map[string]string{}
	for _, a := range s.addresses {
		for _, other := range s.addresses {
			if a.scheme != other.scheme && a.scheme != "" && other.scheme != "" {
				return "", nil, fmt.Errorf("%s:// and %s:// are both given: all buckets of a cluster are at one provider", a.scheme, other.scheme)
			}
			if (a.known == other.known) != (a.name == other.name) { // One copy must not count as two.
				return "", nil, fmt.Errorf("%s=%[5]s://%[2]s and %s=%[5]s://%[4]s are both given: write each bucket the same way everywhere", a.known, a.name, other.known, other.name, s.scheme())
			}
		}
		if prefix = cmp.Or(prefix, a.prefix); a.prefix != "" && a.prefix != strings.TrimSuffix(prefix, "/") {
			return "", nil, fmt.Errorf("the prefixes %s and %s are both given: all buckets of a cluster have the same", prefix, a.prefix)
		}
		names[a.known] = a.name
	}
	return prefix, names, nil
}
