package target

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"nova/prod/store/provider"
)

// Copy is the bucket of a copy. Its URL may say how it is reached, as in s3://NAME/PREFIX?region=eu-west-1.
type Copy struct {
	Bucket
	// Apart says that the URL has options. They then stand in for all flags that say how a store is reached.
	Apart bool

	Endpoint, Region, Profile, KMSKey, Account string
	HostStyle                                  bool
}

// copyOptions has the names that the Go CDK gives them, by scheme.
var copyOptions = map[string][]string{
	"s3": {"endpoint", "region", "profile", "kmskeyid", "use_path_style"},
	"gs": {"endpoint"},
	"az": {"endpoint", "storage_account"},
}

// ParseCopy reads the URL of a Copy. Its errors quote no value, which may be a misplaced secret.
func ParseCopy(text string) (Copy, error) {
	address, query, apart := strings.Cut(text, "?")
	bucket, err := ParseBucket(address)
	if err != nil || bucket.Scheme == "" {
		return Copy{}, ErrBucketForm
	}
	known := copyOptions[bucket.Scheme]
	options, err := url.ParseQuery(query)
	valid := err == nil
	for name, values := range options {
		valid = valid && slices.Contains(known, name) && len(values) == 1 && values[0] != ""
	}
	if !valid {
		return Copy{}, fmt.Errorf("%s:// takes only these options, each once and with a value: %s", bucket.Scheme, strings.Join(known, ", "))
	}
	pathStyle, err := strconv.ParseBool(cmp.Or(options.Get("use_path_style"), "true"))
	if err != nil {
		return Copy{}, errors.New("give use_path_style as true or false")
	}
	if options.Has("endpoint") {
		if _, _, err := provider.CheckEndpoint(options.Get("endpoint")); err != nil {
			return Copy{}, err
		}
	}
	return Copy{
		Bucket: bucket, Apart: apart, HostStyle: !pathStyle, Endpoint: options.Get("endpoint"), Region: options.Get("region"),
		Profile: options.Get("profile"), KMSKey: options.Get("kmskeyid"), Account: options.Get("storage_account"),
	}, nil
}

// Place is the URL without its options, as status shows it.
func (c Copy) Place() string { return c.Scheme + "://" + path.Join(c.Name, c.Prefix) }
