package main

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"nova/cmd/internal/target"
)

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
		address, err := target.ParseBucket(bucket)
		if err != nil {
			return err
		}
		*l.known, l.of.addresses = append(*l.known, address.Known), append(l.of.addresses, address)
	}
	return nil
}

// locateBuckets returns the prefix of all keys, and the present name of each bucket.
func (s *s3Flags) locateBuckets() (prefix string, names map[string]string, err error) {
	prefix, names = s.keyPrefix, map[string]string{}
	for _, a := range s.addresses {
		for _, other := range s.addresses {
			if a.Scheme != other.Scheme && a.Scheme != "" && other.Scheme != "" {
				return "", nil, fmt.Errorf("%s:// and %s:// are both given: all buckets of a cluster are at one provider", a.Scheme, other.Scheme)
			}
			if (a.Known == other.Known) != (a.Name == other.Name) { // One copy must not count as two.
				return "", nil, fmt.Errorf("%s=%[5]s://%[2]s and %s=%[5]s://%[4]s are both given: write each bucket the same way everywhere", a.Known, a.Name, other.Known, other.Name, s.scheme())
			}
		}
		if prefix = cmp.Or(prefix, a.Prefix); a.Prefix != "" && a.Prefix != strings.TrimSuffix(prefix, "/") {
			return "", nil, fmt.Errorf("the prefixes %s and %s are both given: all buckets of a cluster have the same", prefix, a.Prefix)
		}
		names[a.Known] = a.Name
	}
	return prefix, names, nil
}
