package target

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"nova/internal/remedy"
)

// Sources are all that can say where a cluster is. The maps are by flag.
type Sources struct {
	Typed, Variables map[string]string
	// Directory reads the settings of a nova serve, or of a running nova dev. Its error is fs.ErrNotExist for any other directory.
	Directory func(dir string) (map[string]string, error)
}

// UsageError says that the flags and variables do not name one cluster.
type UsageError struct{ error }

func refuse(format string, args ...any) error { return UsageError{fmt.Errorf(format, args...)} }

// placeOfBuckets are the flags that tell two buckets of one name apart.
var placeOfBuckets = []string{"s3", "s3-prefix", "cloud-endpoint"}

// Resolve chooses a command's target. It never changes what was typed.
func Resolve(s Sources, n Needs) (Target, error) {
	t := Target{Kind: n.Kind, Settings: map[string]Setting{}}
	for flag, value := range s.Variables {
		t.Settings[flag] = Setting{value, Variable}
	}
	for flag, value := range s.Typed {
		t.Settings[flag] = Setting{value, Typed}
	}
	if n.Kind == Other {
		return t, nil
	}
	if n.Kind != Server && n.Has("data") && !t.NamesCluster() {
		if settings, err := s.Directory(DevDir); err == nil && settings[DevAccessKey] != "" {
			t.offer("data", Setting{DevDir, Implied})
		}
	}
	if err := cmp.Or(t.chooseMetastore(), t.chooseBuckets()); err != nil {
		return t, err
	}
	if n.Kind == Server {
		t.Dir = t.Value("data")
	} else if t.Value("data") != "" {
		if err := t.join(s, n); err != nil {
			return t, err
		}
	}
	if t.Value("bucket") != "" {
		t.offer(standard, Setting{t.Value("bucket"), Implied})
	}
	if t.Value("bucket") != "" || n.Kind == Server && t.Value(standard) != "" {
		t.offer(express, Setting{t.Value(standard), Implied})
	}
	return t, nil
}

// NamesCluster reports whether any flag or variable, even an empty one, says where a cluster is or how it is reached.
func (t Target) NamesCluster() bool {
	for flag := range t.Settings {
		isOfMetastore := strings.HasPrefix(flag, "etcd") || strings.HasPrefix(flag, "postgres")
		if isOfMetastore || IsOfStore(flag) || slices.Contains(places, flag) || flag == ObjectsDir {
			return true
		}
	}
	return t.Source("server") == Typed
}

// offer enters a setting, unless one of at least its rank is there.
func (t Target) offer(flag string, s Setting) {
	if s.Source > t.Source(flag) {
		t.Settings[flag] = s
	}
}

// ignoreVariables forgets the settings that the environment has given for another cluster.
func (t Target) ignoreVariables(flags ...string) {
	maps.DeleteFunc(t.Settings, func(flag string, s Setting) bool { return s.Source == Variable && slices.Contains(flags, flag) })
}

// given writes a setting as the user has given it, without a password.
func (t Target) given(flag string) string {
	value, _ := t.shown(flag)
	if t.Source(flag) == Variable {
		return VariableOf(flag) + "=" + remedy.ShellWord(value)
	}
	return "--" + flag + " " + remedy.ShellWord(value)
}

func (t Target) conflict(one, other, why string) error {
	return refuse("%s and %s are both set, and %s: unset one", t.given(one), t.given(other), why)
}

// hasTypedBuckets reports whether the command line has all that the command needs.
func (t Target) hasTypedBuckets() bool {
	return t.Kind == Buckets && t.rank("bucket", standard, ObjectsDir) == Typed
}

// chooseMetastore leaves one metastore, and only its flags: an ignored prefix or schema would lead to the wrong cluster.
func (t Target) chooseMetastore() error {
	if t.hasTypedBuckets() && t.rank(t.withPrefix("etcd-")...) == Typed {
		t.ignoreVariables("postgres")
	}
	all := []string{"postgres", "data", "etcd"}
	slices.SortStableFunc(all, func(a, b string) int { return cmp.Compare(t.rank(b), t.rank(a)) })
	chosen := all[0]
	for _, other := range all[1:] {
		switch rank := t.rank(other); {
		case rank == Default:
		case t.Kind == Server && t.rank("postgres") == Default: // The server refuses any --etcd.
		case t.Kind == Server && other == "postgres", // Whoever gives a server NOVA_POSTGRES counts on failover.
			rank == Typed, rank == t.rank(chosen) && !t.hasTypedBuckets():
			return t.conflict(chosen, other, "a cluster has one metastore")
		default:
			delete(t.Settings, other)
		}
	}
	unused, why := "postgres-", "needs --postgres"
	if t.Value("postgres") != "" {
		unused, why = "etcd-", "does not apply with "+t.given("postgres")+": see the flags that begin with --postgres-"
	}
	for _, flag := range t.withPrefix(unused) {
		if t.Source(flag) == Typed {
			return refuse("--%s %s", flag, why)
		}
		t.ignoreVariables(flag)
	}
	return nil
}

func (t Target) withPrefix(prefix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(t.Settings)), func(flag string) bool { return !strings.HasPrefix(flag, prefix) })
}

// chooseBuckets decides between --bucket and the lists of the two classes.
func (t Target) chooseBuckets() error {
	onEtcd := t.Kind == Cluster && t.Value("postgres") == ""
	if onEtcd || t.Kind == Buckets && t.Value(standard) != "" { // NOVA_BUCKET is then meant for a nova serve.
		t.ignoreVariables("bucket")
	}
	switch _, err := ParseBucket(t.Value("bucket")); {
	case t.Value("bucket") == "":
	case err != nil:
		return refuse("--bucket: %w", err)
	case onEtcd && t.Value("data") != "":
		return t.conflict("data", "bucket", "--bucket needs --postgres")
	case onEtcd:
		return refuse("--bucket needs --postgres: give --standard-bucket and --express-bucket, or the --data of a nova serve")
	case t.Source("bucket") == Typed && t.Source(standard) == Variable && !overlap(t.Value("bucket"), t.Value(standard)):
		if t.Kind == Server { // Earlier releases took the variable, so the records may be in either.
			return t.conflict("bucket", standard, "they name different buckets")
		}
		t.ignoreVariables(standard, express)
	}
	return nil
}

// join enters the settings of --data, unless other buckets outrank it.
func (t *Target) join(s Sources, n Needs) error {
	dir, isTyped := t.Value("data"), t.Source("data") == Typed
	settings, err := s.Directory(dir)
	hasFiles, isUnserved := settings[ObjectsDir] != "", errors.Is(err, fs.ErrNotExist)
	if isTyped {
		t.ignoreVariables("bucket", standard, express, "express-directory", "s3-prefix")
	}
	switch other := t.otherBuckets(settings); {
	case !isTyped && other != "" && (t.hasTypedBuckets() || isUnserved && !n.Offline):
		delete(t.Settings, "data")
		return nil
	case isUnserved && !n.Offline:
		return refuse("%s is not the directory of a nova serve, or of a running nova dev", t.given("data"))
	case err != nil && !isUnserved:
		return err
	case other != "" && (!isTyped || hasFiles || isUnserved):
		return t.conflict("data", other, "the cluster of that directory is not there")
	case isUnserved:
		return nil
	case other == "":
		delete(t.Settings, "bucket") // The directory has the whole lists.
	}
	t.Dir = dir
	t.ignoreVariables(t.withPrefix("etcd-")...)
	for flag, value := range settings {
		if isTyped && IsOfStore(flag) {
			t.ignoreVariables(flag)
		}
		if t.Value("bucket") == "" || flag != standard && flag != express {
			t.offer(flag, Setting{value, Directory})
		}
	}
	if url := settings[ServerURL]; url != "" {
		// Nothing shows that a NOVA_SERVER which this command does not call is of this cluster. But with TLS, only
		// the user may know a name that the certificate has.
		if isTyped && !n.Has("server") && !strings.HasPrefix(url, "https:") {
			t.ignoreVariables("server")
		}
		t.offer("server", Setting{url, Directory})
	}
	return nil
}

// otherBuckets returns a flag that names other buckets than a directory's settings do, or "".
func (t Target) otherBuckets(settings map[string]string) string {
	list := standard
	if t.Value(standard) == "" {
		list = "bucket"
	}
	hasFiles := settings[ObjectsDir] != ""
	switch given := t.Value(list); {
	case given != "" && (!overlap(given, settings[standard]) || hasFiles && given != settings[standard]):
		return list
	case t.Value(ObjectsDir) != "":
		return ObjectsDir
	case t.Source("data") == Typed, hasFiles && strings.Contains(t.Value("to"), "://"): // The store may be that of a copy.
		return ""
	}
	// Alone, these flags give another way to the directory's buckets, if it has any.
	if t.rank(placeOfBuckets...) == Typed && (hasFiles || settings == nil || t.hasTypedBuckets()) {
		for _, flag := range placeOfBuckets {
			if t.Value(flag) != settings[flag] {
				return flag
			}
		}
	}
	return ""
}
