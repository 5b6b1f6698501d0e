package cli

import (
	"strings"
	"testing"
	"unicode"

	"github.com/spf13/cobra"
)

func TestEveryFlagGetsTheParserOfItsKind(t *testing.T) {
	for given, want := range map[string]string{
		"for=1d": "24h0m0s", "for=1": "a unit", "limit=1,000": "1000", "limit=010": "10", "limit=-1": "negative",
		"memory-mib=1.5 GiB": "1536", "memory-mib=512M": "512", "memory-mib=2,048": "2048", "memory-mib=1KiB": "at least 1 MiB",
		"rate=0.25": "0.25", "json=Yes\r": "true", "json=maybe": "true or false", "name= a, b ": " a, b ", "may=read, append,": "[read,append]",
		"size=2KiB": "2048", "size=2k": "2000", "size=0.5 MB": "524288", "s3=9000": "http://127.0.0.1:9000", "s3=localhost:9000/": "http://localhost:9000", "s3=minio:9000": "begin it with https://",
		"etcd=http://a:1/, b:2": "[http://a:1,b:2]", "s3-listen=7": "127.0.0.1:7", "s3-listen=http://a:1/": "a:1",
		"memory-mib=1073741824": "give a unit", "memory-mib=1073741824B": "1024", "memory-mib=1TiB": "too large",
		"etcd-quota-mib=8589934592": "give a unit", "etcd-quota-mib=1TiB": "1048576", "staging-mib=4TiB": "4194304", "staging-mib=16777216": "give a unit",
		"max-age=Infinite": "0s", "for=infinite": "is no duration",
		"name=data\r\n": "data", "prefix=a\n": "a\n", "class= Express\r": "express", "may=Read,\nAPPEND": "[read,append]",
	} {
		root, sub := &cobra.Command{}, &cobra.Command{Use: "sub", Run: func(*cobra.Command, []string) {}}
		root.AddCommand(sub)
		root.PersistentFlags().Duration("for", 0, "")
		f := sub.Flags()
		f.Uint64("limit", 0, "")
		f.Int64("memory-mib", 0, "")
		f.Int64("etcd-quota-mib", 0, "")
		f.Int64("staging-mib", 0, "")
		f.Duration("max-age", 1, "")
		f.Int("size", 0, "")
		f.String("s3", "", "")
		f.Float64("rate", 0, "")
		f.Bool("json", false, "")
		f.String("name", "", "")
		f.String("prefix", "", "")
		f.String("class", "", "")
		f.String("s3-listen", "", "")
		f.StringSlice("may", []string{"default"}, "")
		f.StringSlice("etcd", nil, "")
		var errs strings.Builder
		root.SetErr(&errs)
		root.SetArgs([]string{"sub", "--" + given})
		code := Execute(t.Context(), root, 1)
		name, _, _ := strings.Cut(given, "=")
		_, refusal, _ := strings.Cut(errs.String(), " flag: ")
		if got := f.Lookup(name).Value.String(); code == 0 && got != want || code != 0 && (!unicode.IsLetter(rune(want[0])) || !strings.Contains(refusal, want)) {
			t.Errorf("--%s: %q %s, want %q", given, got, refusal, want)
		}
	}
}
