package main

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/tier"
)

// terminal runs commands against a nova dev with a tokens file.
type terminal struct {
	*testing.T
	server, ingest, manager string
	cluster                 []string // flags of an operator's command
}

func newTerminal(t *testing.T, flags ...string) terminal {
	u, file := terminal{T: t}, filepath.Join(t.TempDir(), "tokens")
	t.Setenv("NOVA_TOKEN", u.does("", 0, "nova_", "token admin --basin * --may read,append,manage --file", file))
	info, err := os.Stat(file)
	if err != nil || os.Truncate(file, info.Size()-1) != nil { // as by an editor that leaves no last newline
		t.Fatal("cannot shorten the file", err)
	}
	u.ingest = u.does("", 0, "nova_", "token ingest --prefix logs/ --may append --file", file)
	u.does("", 2, "deleting its line", "token revoke --may read --file", file)
	u.manager = u.does("", 0, "nova_", "token manager --prefix logs/ --may manage --file", file)
	_, at := daemonOf(t, append([]string{"dev", "--data", t.TempDir(), "--listen", "0", "--tokens", file}, flags...),
		`--server (\S+)`, `--etcd (\S+)`, `--s3 (\S+)`, `KEY_ID=(\S+)`, `ACCESS_KEY=(\S+)`)
	u.server, u.cluster = at[0], []string{"--etcd", at[1], "--s3", at[2], "--local-dials"}
	t.Setenv("NOVA_SERVER", at[0]+"/v1, "+at[0])
	t.Setenv("AWS_ACCESS_KEY_ID", at[3])
	t.Setenv("AWS_SECRET_ACCESS_KEY", at[4])
	return u
}

// does runs the words of a line and more arguments, checks the result, and returns the output.
func (u terminal) does(stdin string, want int, says, line string, more ...string) string {
	u.Helper()
	code, out, errs := nova(u.T, stdin, append(strings.Fields(line), more...)...)
	if want >= 0 && code != want || !strings.Contains(out+errs, says) || strings.Contains(out+errs, "\x1b") {
		u.Errorf("nova %s %q: exit code %d, %q\nwant %d, %s", line, more, code, out+errs, want, says)
	}
	return out
}

func (u terminal) prints(want, line string, more ...string) {
	u.Helper()
	if got := u.does("", 0, "", line, more...); got != want {
		u.Errorf("nova %s %q: %q, want %q", line, more, got, want)
	}
}

func TestCommandsAsPeopleTypeThem(t *testing.T) {
	tier.Long(t)
	u := newTerminal(t)
	for name, test := range map[string]func(terminal){
		"basins": terminal.basins, "tokens": terminal.tokens, "least rights": terminal.leastRights,
		"values": terminal.values, "names": terminal.names, "idle input": terminal.idleInput,
		"scopes": terminal.scopes, "timestamps": terminal.timestamps, "causes": terminal.causes,
	} {
		t.Run(name, func(t *testing.T) { u.T = t; test(u) })
	}
}

func (u terminal) basins() {
	u.does("", 1, "nova basin create", "stream create x -b my-basin")
	u.does("", 2, "8 to 48", "basin create my")
	u.does("", 0, "created my-basin", "basin create my-basin --max-age 1w --delete-on-empty 1d")
	u.does("", 0, `"create_stream_on_append":true`, "basin set my-basin --create-on-append")
	u.does("a", 0, "appended 1", "stream append x -b my-basin")
	u.does("", 0, `"age":604800`, "stream set x -b my-basin")
	u.does("", 0, `"min_age_secs":86400`, "stream set x -b my-basin")
	u.does("", 0, `"express"`, "stream set x -b my-basin --class express")
	u.does("", 0, "my-basin", "basin ls my")
	u.Setenv("NOVA_WITH_STREAMS", "true")
	u.does("", 1, "such as x", "basin delete my-basin")
	u.does("", 0, "deleting", "basin delete my-basin --with-streams")
	u.does("", 1, "basin", "stream create y -b my-basin")
}

func (u terminal) tokens() {
	u.does("", 2, "not an operation", "token issue a --ops write")
	u.does("", 2, "not both", "token issue a --stream a --prefix b")
	u.does("", 2, "--file does not go with revoke", "token revoke a --file f")
	u.does("", 1, "expires_at", "token issue a --expires yesterday")
	u.Setenv("NOVA_TOKEN", u.does("", 0, "nova.", "token issue / --prefix acme/ --auto-prefix --expires 2099-01-01 --token-prefix / --may read --ops", "create-stream, list-access-tokens, revoke-access-token"))
	u.does("", 0, "2099-01-01T00:00:00Z  nova-default  acme/* (auto)", "token ls")
	u.does("", 0, "", "stream create mine")
	u.does("", 0, "CREATED\nmine ", "stream ls")
	u.does("", 1, "delete-stream", "stream delete mine")
	u.does("", 0, "revoked /", "token revoke /")
	u.does("", 1, "NOVA_TOKEN", "stream ls")
}

func (u terminal) leastRights() {
	u.does("", 0, "", "stream create logs/x")
	u.Setenv("NOVA_TOKEN", u.ingest)
	u.does("hi\n", 0, "the next is 1", "stream append logs/x")
	u.does("hi\n", 0, "the next is 2", "stream append logs/x")
	u.does("", 1, "manage", "stream trim logs/x 1")
	u.Setenv("NOVA_TOKEN", u.manager)
	u.does("", 1, "ends at 2", "stream trim logs/x 1,000")
	u.does("", 0, "trimmed", "stream trim logs/x 1")
	u.does("", 0, "deleted", "stream delete logs/x")
}

func (u terminal) values() {
	u.does("", 0, "", "stream create s --max-age 7d")
	u.does("", 0, `"age":31536000`, "stream set s --max-age 1y")
	u.does("\ufeff"+`{"body":"old","timestamp":1}`+"\r\n"+`{"body":"new"}`+"\n\n", 0, "appended 2", "stream append s --json")
	for _, since := range []string{"-10m", "1d", "2020-12-25", "2020-12-25 01:00:00Z", "1608858000000"} {
		u.prints("new\n", "stream read s --since", since)
	}
	u.does("", 2, "--since is empty", "stream read s --since=")
	u.does("", 2, `"0" is no time`, "stream read s --since 0")
	u.does("", 0, "--since is 2200-01-01T00:00:00.000Z, which is in the future", "stream read s --since 2200-01-01")
	u.does("", 0, `"infinite"`, "stream set s --max-age infinite")
	u.does("", 0, `"age":31536000`, "stream set s --max-age 1y")
	u.does("", 0, "", "stream trim s 1")
	u.prints("new\n", "stream read s --last 1")
	u.does("", 0, "0 records, sequence numbers from 3, the next is 3", "stream append s")
	u.does("", 1, "sequence number 3", "stream append s --match 0")
	u.does("a\r\nb\r\n", 0, "", "stream append s")
	u.prints("new\na\r\n", "stream read s --last 3 --limit 2")
	u.does("\xff\xfea\x00\n\x00", 0, "UTF-16", "stream append s")
	u.does("", 0, "JOB", "deletions --since 1d", u.cluster...)
}

func (u terminal) names() {
	for name, printed := range map[string]string{"e\x1b[31mred": `e\x1b[31mred`, "two\nlines": `two\nlines`, "/": "/"} {
		u.does("", 0, printed, "stream create", name)
		u.does("", 1, printed, "stream create", name)
		u.does("", 0, printed, "stream ls", name)
		u.does("a", 0, "appended 1", "stream append", name)
		u.prints("a\n", "stream read", name)
		u.does("", 0, printed, "why", append(u.cluster, name)...)
		u.does("", 0, "paused until", "pause all --for 1d", append(u.cluster, "--reason", name)...)
		u.does("", -1, printed, "status", u.cluster...)
		u.does("", 0, printed, "stream delete", name)
	}
	u.does("", 0, "", "resume all", u.cluster...)
}

func (u terminal) idleInput() {
	u.does("", 1, "stream_not_found", "stream append nope")
	for _, c := range []struct{ stream, input, says string }{
		{"nope", "", "stream_not_found"}, {"nope", "a\n", "stream_not_found"}, {"deleted", "a\n", "stream_not_found"}, {"signalled", "a\n", "context canceled"},
	} {
		if c.stream != "nope" {
			u.does("", 0, "", "stream create", c.stream)
		}
		idle, input := io.Pipe()
		ctx, signal := context.WithCancel(u.Context())
		u.Cleanup(func() { signal(); _ = input.Close() })
		var out strings.Builder
		ended := make(chan int, 1)
		go func() {
			ended <- run(ctx, []string{"stream", "append", c.stream}, io.MultiReader(strings.NewReader(c.input), idle), &out, &out)
		}()
		if c.stream != "nope" {
			u.prints("a\n", "stream read --follow --limit 1", c.stream)
		}
		switch c.stream {
		case "deleted":
			u.does("", 0, "", "stream delete", c.stream)
		case "signalled":
			signal()
		default:
		}
		select {
		case code := <-ended:
			if code != 1 || !strings.Contains(out.String(), c.says) {
				u.Errorf("%+v: exit code %d, %s", c, code, &out)
			}
		case <-time.After(time.Minute):
			u.Fatalf("%+v: the command waits for its input", c)
		}
	}
}
