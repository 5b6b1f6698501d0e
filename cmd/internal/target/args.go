package target

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Args returns the arguments by which a command with some needs reaches the same cluster. They repeat what
// variables have said about its place, so they work in another shell too.
func (t Target) Args(n Needs) (args []string) {
	for _, flag := range slices.Sorted(maps.Keys(t.Settings)) {
		switch value, isSecret := t.shown(flag); {
		case !n.Has(flag) || !t.passesOn(flag, n):
		case t.Source(flag) != Typed && (isSecret || value == ""): // The variable works, and a placeholder would not.
		case !slices.Contains(switches, flag):
			args = append(args, "--"+flag, value)
		case value == "true":
			args = append(args, "--"+flag)
		default:
			args = append(args, "--"+flag+"="+value)
		}
	}
	return args
}

var (
	// places say which cluster it is.
	places = append([]string{
		"data", "etcd", "etcd-prefix", "postgres", "postgres-schema", "bucket", standard, express, "cluster",
	}, placeOfBuckets...)
	// switches take no argument.
	switches = []string{
		"express-directory", "local-dials", "postgres-allow-fsync-off", "s3-allow-unsafe-lifecycle", "s3-allow-versioning",
		"s3-host-style", "s3-single-put",
	}
)

// passesOn reports whether another command must be given a setting.
func (t Target) passesOn(flag string, to Needs) bool {
	switch source := t.Source(flag); {
	case flag == "server" || flag == "ca-file":
		return source == Typed || to.Kind == Other // A typed --server lets a recovery write into another cluster.
	case t.Kind == Other || to.Kind == Other || flag == "etcd-password":
		return false
	case t.Kind == Server && t.Dir != "": // The directory has the rest.
		return flag == "data"
	case source == Implied: // If that nova dev stops, the advice must not lead to another cluster.
		return flag == "data"
	default:
		return source == Typed || source == Variable && slices.Contains(places, flag)
	}
}

// plainPostgres matches a URL that has no password before its host.
var plainPostgres = regexp.MustCompile(`^postgres(ql)?://([\w.-]+@)?[^@%]*$`)

// shown returns a setting, or the placeholder URL for an address that may hold a password.
func (t Target) shown(flag string) (value string, isSecret bool) {
	value = t.Value(flag)
	isSecret = strings.Contains(value, "://") && strings.Contains(value, "@")
	if flag == "postgres" && value != "" {
		isSecret = !plainPostgres.MatchString(value) || strings.Contains(strings.ToLower(value), "password")
	}
	if isSecret {
		return "URL", true
	}
	return value, false
}
