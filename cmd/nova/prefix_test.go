package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
	"nova/prod/s2"
)

func TestActingOnAPrefix(t *testing.T) {
	tier.Processes(t)
	u := newTerminal(t)
	u.does("", 0, "", "basin set nova-default --create-on-append")
	for name, test := range map[string]func(terminal){
		"wrong prefixes": terminal.wrongPrefixes, "tokens": terminal.tokensOfAPrefix, "settings": terminal.settingsOfAPrefix,
		"usage": terminal.usageOfAPrefix, "times": terminal.timesOfAnExport, "events": terminal.deletionsAsEvents,
		"proofs": terminal.proofsByHand, "undos": terminal.printedUndos,
	} {
		t.Run(name, func(t *testing.T) { u.T = t; test(u) })
	}
}

func (u terminal) issue(flags string) string {
	return strings.TrimSpace(u.does("", 0, "", "token issue "+flags))
}

// wantNames requires exactly these names in a list with --json.
func (u terminal) wantNames(list string, want ...string) {
	u.Helper()
	var got []string
	for line := range strings.Lines(u.does("", 0, "", list+" --json")) {
		var item struct{ Name, ID string }
		noError(u.T, json.Unmarshal([]byte(line), &item))
		got = append(got, item.Name+item.ID)
	}
	if !slices.Equal(got, want) {
		u.Errorf("nova %s has %q, want %q", list, got, want)
	}
}

func (u terminal) wrongPrefixes() {
	u.does("a", 0, "", "stream append wrong/42/a")
	u.does("a", 0, "", "stream append wrong/420/a")
	revoked := u.issue("revoked --may read,append,manage")
	u.does("", 0, "", "token revoke revoked")
	u.Setenv("NOVA_PREFIX", "wrong/")
	u.Setenv("NOVA_YES", "true")
	for _, verb := range []string{"stream delete", "stream set --max-age 1s", "why"} {
		u.does("", 2, "", verb)
		u.does("", 2, "the prefix is empty", verb, "--prefix", "")
		u.does("", 2, "as in wrong/42/", verb+" --prefix wrong/42")
		u.does("", 2, "end it with a separator", verb+" --prefix wrong/é")
		u.does("", 2, "give either", verb+" wrong/42/a --prefix wrong/42/")
	}
	for _, verb := range []string{"stream delete", "stream set --max-age 1s"} {
		u.does("y\n", 1, `1 stream of basin nova-default with the prefix "wrong/42/"`, verb+" --prefix wrong/42/")
		u.does("y\n", 1, "add --yes to the command line", verb+" --prefix wrong/42/")
		u.does("", 1, "so nothing was changed", verb+" --yes --prefix wrnog/42/")
		u.does("", 1, "nova basin ls", verb+" --yes --prefix wrong/42/ -b no-such-basin")
	}
	u.does("", 2, "needs a setting", "stream set --yes --prefix wrong/42/")
	u.does("", 1, "this confirms no erasure", "why --prefix wrnog/42/")
	u.does("", 1, "not erased: 1 stream exists", "why --prefix wrong/42/ --deleted-at 2020-01-01 -b nova-default")
	u.does("", 2, "--basin needs --prefix", "why wrong/42/a -b nova-default")

	admin := os.Getenv("NOVA_TOKEN")
	u.Setenv("NOVA_TOKEN", revoked)
	u.does("", 1, "NOVA_TOKEN", "stream delete --yes --prefix wrong/42/")
	u.Setenv("NOVA_TOKEN", admin)
	u.prints("a\n", "stream read wrong/42/a")
	u.does("", 0, `"infinite"`, "stream set wrong/42/a")
}

func (u terminal) proofsByHand() {
	u.does("a", 0, "", "stream append proofs/live")
	const why = "why --deleted-at 2020-01-01 "
	u.does("", 2, "give --basin nova-default proofs/live", why+"nova-default/proofs/live")
	u.does("", 2, "give --basin nova-default --prefix proofs/", why+"--prefix nova-default/proofs/")
	u.does("", 2, "needs --basin", why+"nova-default")
	u.does("", 1, "not erased", why+"--basin nova-default proofs/live")
	const never = "why --deleted-at 2100-01-01 --basin nova-default proofs/never"
	u.does("", 1, "the time of deletion that you have given", never)
	u.does("", 1, "An unfinished recovery", never)
	u.does("", 0, "", "stream delete proofs/live")
	u.does("", -1, "the last deletion there that Nova knows of", "why --prefix proofs/")
}

func (u terminal) printedUndos() {
	lacks := func(text, line string) {
		u.Helper()
		if code, _, errs := nova(u.T, "", strings.Fields(line)...); code != 0 || strings.Contains(errs, text) {
			u.Errorf("nova %s: exit code %d, %q", line, code, errs)
		}
	}
	u.does("", 0, "", "stream create undos/plain --max-age 1d")
	lacks("stream recover", "stream set undos/plain --max-age 2d")
	lacks("stream recover", "stream set undos/plain --max-age 2d")
	u.does("", 0, "stream recover", "stream set undos/plain --max-age 1d")
	lacks("key", "stream delete undos/plain")

	u.does("", 0, "", "basin create secret-basin --cipher aes-256-gcm")
	for _, what := range []string{"undos/a", "--yes --prefix undos/"} {
		u.does("", 0, "", "stream create -b secret-basin undos/a")
		u.does("", 0, "the undo needs the key", "stream delete -b secret-basin "+what)
	}
}

func (u terminal) tokensOfAPrefix() {
	u.does("", 0, "", "basin create other-basin --create-on-append")
	for _, name := range []string{"users/42/a", "users/42/it's users/420/a", "users/42/../420/a?", "users/420/a", "users/43/a"} {
		u.does("a", 0, "", "stream append", name)
		u.does("a", 0, "", "stream append -b other-basin", name)
	}
	for _, flags := range []string{"t/within --prefix users/42/", "t/deeper --prefix users/42/x/ --auto-prefix", "t/one --stream users/42/a",
		"t/wider --prefix users/", "t/neighbour --prefix users/420/", "t/every-basin --basin * --prefix users/42/",
		"t/basins --basin-prefix nova-default --prefix users/42/", "t/other-basin -b other-basin --prefix users/42/"} {
		u.issue(flags)
	}
	own := u.issue("own --prefix users/42/ --may read,manage --ops list-access-tokens,revoke-access-token --token-prefix own")
	narrow, reader := u.issue("narrow --prefix users/42/a --may read,manage"), u.issue("reader --prefix users/ --may read")
	tenant := u.issue("tenant --prefix users/ --auto-prefix --may read,manage")
	admin := os.Getenv("NOVA_TOKEN")
	for token, says := range map[string]string{own: "your own token own lies within", narrow: "does not cover", reader: "delete-stream"} {
		u.Setenv("NOVA_TOKEN", token)
		u.does("", 1, says, "stream delete --yes --prefix users/42/")
	}
	u.Setenv("NOVA_TOKEN", tenant)
	u.does("", 1, "It revokes no token", "stream delete --prefix 43/")
	u.does("", 0, "--prefix users/43/ --server", "stream delete --yes --prefix 43/")

	u.Setenv("NOVA_TOKEN", admin)
	u.does("", 1, "5 tokens, which no undo brings back:\n  narrow\n  own\n  t/deeper\n  t/one\n  t/within\n", "stream delete --prefix users/42/")
	u.does("", 0, "revoked 5 tokens and deleted 3 streams", "stream delete --yes --prefix users/42/")
	u.wantNames("token ls t/", "t/basins", "t/every-basin", "t/neighbour", "t/other-basin", "t/wider")
	u.wantNames("stream ls users/", "users/420/a")
	u.wantNames("stream ls -b other-basin users/42/a", "users/42/a")
	u.does("", 1, "no stream and no token", "stream delete --yes --prefix users/42/")
}

func (u terminal) settingsOfAPrefix() {
	u.does("", 0, "", "stream create set/1/a --max-age 1d")
	u.does("", 0, "", "stream create set/1/b --max-age 7d")
	u.does("", 0, "", "stream create set/10/a --max-age 1d")
	u.prints("set/1/a\thad --max-age 1d\n", "stream set --yes --max-age 7d --prefix set/1/")
	u.does("", 0, `"age":604800`, "stream set set/1/a")
	u.does("", 0, `"age":86400`, "stream set set/10/a")
}

func (u terminal) usageOfAPrefix() {
	u.does(strings.Repeat("x", 1000), 0, "", "stream append usage/1/a")
	u.does(strings.Repeat("x", 3000), 0, "", "stream append usage/1/b")
	u.does(strings.Repeat("x", 9000), 0, "", "stream append usage/2/a")
	u.does("", 0, "", "stream create usage/1/empty")
	var sizes []int64
	awaitCondition(u.T, "the appends are absorbed", func() bool {
		sizes = nil
		for line := range strings.Lines(u.does("", 0, "total: ", "stream ls usage/1/ --usage --json")) {
			var info s2.StreamInfo
			noError(u.T, json.Unmarshal([]byte(line), &info))
			sizes = append(sizes, *info.StoredBytes)
		}
		return sizes[0] > 0 && sizes[1] > 0
	})
	if len(sizes) != 3 || sizes[0]/100 != 10 || sizes[1]/100 != 30 || sizes[2] != 0 {
		u.Errorf("the streams store %d bytes", sizes)
	}
	u.does("", 0, fmt.Sprintf("total: %d bytes in 3 streams\n", sizes[0]+sizes[1]), "stream ls usage/1/ --usage")
	u.Setenv("NOVA_TOKEN", u.issue("lister --ops list-streams"))
	u.does("", 1, "stream-metrics", "stream ls usage/1/ --usage")
}

func (u terminal) timesOfAnExport() {
	const base = 1_700_000_000_000
	for name, times := range map[string][]int{"early": {1, 2}, "late": {8, 9}, "both": {1, 3, 4, 6, 7}, "trimmed": {4, 5}} {
		for _, at := range times {
			u.does(fmt.Sprintf(`{"timestamp":%d,"body":"%d"}`, base+at, at), 0, "", "stream append --json times/"+name)
		}
	}
	u.does("", 0, "", "stream trim times/trimmed 1")
	awaitCondition(u.T, "the trim takes effect", func() bool { return u.does("", 0, "", "stream read times/trimmed") == "5\n" })
	since, until := fmt.Sprint(" --since ", base+3), fmt.Sprint(" --until ", base+7)
	for flags, want := range map[string]string{
		since + until: "both 3 both 4 both 6 trimmed 5",
		since:         "both 3 both 4 both 6 both 7 late 8 late 9 trimmed 5",
		until:         "both 1 both 3 both 4 both 6 early 1 early 2 trimmed 5",
	} {
		lines := slices.Sorted(strings.Lines(strings.ReplaceAll(u.does("", 0, "", "stream read --prefix times/"+flags), "times/", "")))
		if got := strings.Join(strings.Fields(strings.Join(lines, "")), " "); got != want {
			u.Errorf("with%s the export has %q, want %q", flags, got, want)
		}
	}
	for _, flag := range []string{since, until} {
		u.does("", 2, "would never be delivered", "stream read --prefix times/"+flag, "--positions", filepath.Join(u.TempDir(), "positions"))
	}
	u.does("", 2, "no record can match", "stream read --prefix times/ --since 1h --until 2h")
}

func (u terminal) deletionsAsEvents() {
	work := "stream read --prefix events/ --json --deletions --positions " + filepath.Join(u.TempDir(), "positions") + " --exec"
	u.does("", 2, "--json", strings.Replace(work, " --json", "", 1), "cat")
	u.does("", 2, "--positions", "stream read --prefix events/ --json --deletions")
	u.does("old", 0, "", "stream append events/a")
	var old struct {
		ID string `json:"stream_id"`
	}
	noError(u.T, json.Unmarshal([]byte(u.does("", 0, `"old"`, work, "cat")), &old))
	u.does("", 0, "", "stream delete events/a")
	u.does("new", 0, "", "stream append events/a")
	u.does("", 1, "1 event of --deletions", work, "false")
	event, rest, _ := strings.Cut(u.does("", 0, "", work, "cat"), "\n")
	if want := fmt.Sprintf(`{"stream":"events/a","stream_id":%q,"event":"deleted"}`, old.ID); event != want || !strings.Contains(rest, `"new"`) {
		u.Errorf("the worker writes %s and then %s, want %s and the new record", event, rest, want)
	}
	u.prints("", work, "cat")
}
