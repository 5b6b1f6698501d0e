package target

import (
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

var directories = map[string]map[string]string{
	"files":  {"etcd": "files", "etcd-prefix": "nova/", ObjectsDir: "files/objects", standard: "local", express: "local"},
	"served": {"etcd": "served", "etcd-prefix": "nova/", standard: "own,second", express: "own", "s3": "store", "undo-window": "1h"},
	"tls":    {"etcd": "tls", standard: "third", express: "third", "s3": "store", ServerURL: "https://127.0.0.1:7070"},
}

// sourcesOf reads words such as --flag=value, --flag value and NOVA_FLAG=value.
func sourcesOf(words []string) Sources {
	s := Sources{Typed: map[string]string{}, Variables: map[string]string{}}
	s.Directory = func(dir string) (map[string]string, error) {
		if directories[dir] == nil {
			return nil, fs.ErrNotExist
		}
		return directories[dir], nil
	}
	for i := 0; i < len(words); i++ {
		name, value, hasValue := strings.Cut(words[i], "=")
		if !hasValue {
			i++
			value = words[i]
		}
		if flag, isVariable := strings.CutPrefix(name, "NOVA_"); isVariable {
			s.Variables[strings.ToLower(strings.ReplaceAll(flag, "_", "-"))] = value
		} else {
			s.Typed[name[2:]] = value
		}
	}
	return s
}

func needs(kind Kind) Needs { return Needs{Kind: kind, Has: func(string) bool { return true }} }

func TestSettingsFollowTheirCluster(t *testing.T) {
	for _, c := range []struct {
		kind       Kind
		line, want string // a setting, or the beginning of a refusal
	}{
		{Cluster, "--data=served NOVA_UNDO_WINDOW=2h", "undo-window=2h"},
		{Cluster, "--data=served NOVA_S3=other", "s3=store"},
		{Cluster, "NOVA_DATA=served NOVA_S3=proxy", "s3=proxy"},
		{Cluster, "--data=served --standard-bucket=second", "express-bucket=own"},
		{Cluster, "--postgres=p --bucket=b NOVA_EXPRESS_BUCKET=fast", "express-bucket=fast"},
		{Cluster, "--postgres=p --bucket=b NOVA_STANDARD_BUCKET=b,c", "standard-bucket=b,c"},
		{Cluster, "NOVA_DATA=mistyped", "NOVA_DATA=mistyped is not the directory"},
		{Cluster, "NOVA_DATA=files NOVA_POSTGRES=postgres://u:secret@db", "NOVA_POSTGRES=URL and NOVA_DATA=files are both set"},
		{Buckets, "NOVA_DATA=lost NOVA_BUCKET=b", "standard-bucket=b"},
		{Buckets, "--data=served NOVA_S3_PREFIX=other", "s3-prefix="},
		{Buckets, "NOVA_DATA=served --bucket=s3://own", "s3=store"},
		{Buckets, "NOVA_DATA=served --bucket=s3://own/other", "s3="},
		{Buckets, "NOVA_DATA=tls --bucket=third --s3=other", "server="},
		{Buckets, "NOVA_DATA=files --s3=other", "NOVA_DATA=files and --s3 other are both set"},
		{Buckets, "NOVA_DATA=files --s3=other --to=s3://copy", "objects-dir=files/objects"},
		{Buckets, "--data=files NOVA_S3=other --to=s3://copy", "s3=other"},
		{Buckets, "NOVA_DATA=files --bucket=local=s3://copy", "objects-dir="},
		{Buckets, "NOVA_DATA=files --bucket=local --s3=other", "objects-dir="},
		{Buckets, "--data=tls", "server=https://127.0.0.1:7070"},
		{Buckets, "--data=tls NOVA_SERVER=https://localhost:7070", "server=https://localhost:7070"},
		{Other, "--bucket=basin", "standard-bucket="},
	} {
		got, err := Resolve(sourcesOf(strings.Fields(c.line)), needs(c.kind))
		flag, value, _ := strings.Cut(c.want, "=")
		if err != nil && !strings.HasPrefix(err.Error(), c.want) || err == nil && got.Value(flag) != value {
			t.Errorf("%s: %v, %v; want %s", c.line, got, err, c.want)
		}
	}
}

// A setting that a target leaves open, such as the prefix in an etcd, is still the environment's to give.
func TestAnotherAddressIsNotTheBucketOfADirectory(t *testing.T) {
	for line, want := range map[string]bool{
		"--data=served": true, "--data=served NOVA_S3=other": true,
		"--data=served --s3=old": false, "--data=served --s3-prefix=old": false, "NOVA_DATA=served NOVA_S3=old": false,
	} {
		if got, err := Resolve(sourcesOf(strings.Fields(line)), needs(Buckets)); err != nil || got.HasBucketOfDirectory() != want {
			t.Errorf("%s: %v, %v; want %t", line, got, err, want)
		}
	}
}

func TestATargetsArgumentsResolveToIt(t *testing.T) {
	values := map[string][]string{
		"data": {"files", "served", "tls", "lost"}, "etcd": {"e", "f"}, "postgres": {"postgres://p", "postgres://q"},
		"bucket": {"b", "own", "gs://own/x"}, standard: {"s,t", "own,second", "local=s3://copy"}, express: {"x", "y"},
		"etcd-prefix": {"a/", "b/"}, "postgres-schema": {"a", "b"}, "s3": {"store", "other"}, "s3-prefix": {"a", "b"},
	}
	random := rand.New(rand.NewPCG(1, 1))
	draw := func(name func(string) string, oneIn int) (words []string) {
		for _, flag := range slices.Sorted(maps.Keys(values)) {
			if random.IntN(oneIn) == 0 {
				words = append(words, name(flag)+"="+values[flag][random.IntN(len(values[flag]))])
			}
		}
		return words
	}
	checked := 0
	for range 20_000 {
		n := needs(Cluster + Kind(random.IntN(2)))
		line := append(draw(func(flag string) string { return "--" + flag }, 5), draw(VariableOf, 4)...)
		first, err := Resolve(sourcesOf(line), n)
		if err != nil || first.Value(standard) == "" || n.Kind == Cluster && first.rank("etcd", "postgres") == Default {
			continue
		}
		checked++
		again := append(first.Args(n), draw(VariableOf, 2)...)
		second, err := Resolve(sourcesOf(again), n)
		same := err == nil && overlap(first.Value(standard), second.Value(standard)) && first.Value(ObjectsDir) == second.Value(ObjectsDir)
		for _, flag := range []string{"data", "etcd", "postgres"} {
			same = same && (n.Kind == Buckets || first.Value(flag) == second.Value(flag))
		}
		for _, flag := range []string{"data", "etcd-prefix", "postgres-schema", "s3", "s3-prefix"} {
			same = same && (first.Value(flag) == "" || first.Value(flag) == second.Value(flag))
		}
		if !same {
			t.Fatalf("%v gives %v,\nbut %v gives %v, %v", line, first, again, second, err)
		}
	}
	if checked < 5000 {
		t.Errorf("only %d targets were checked", checked)
	}
}
