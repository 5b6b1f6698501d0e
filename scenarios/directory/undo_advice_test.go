package directory

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
	"nova/prod/client"
)

// advised returns the arguments of the command that follows some words in an output, up to the end of its line.
func advised(t *testing.T, output, after string) []string {
	t.Helper()
	found := regexp.MustCompile(after + `\s+nova (.*)`).FindStringSubmatch(output)
	if found == nil {
		t.Fatalf("no command follows %q:\n%s", after, output)
	}
	return strings.Fields(found[1])
}

func TestTheAdviceAroundAnUndoWorks(t *testing.T) {
	tier.Soak(t)
	r := newRig(t)
	u := undoing{r, r.start(r.server("data")), []string{"--data", r.path("data")}}
	local := func(args ...string) []string { return append(args, u.cluster...) }
	as := func(token string, succeeds bool, args ...string) string {
		t.Helper()
		command := r.Command(r.nova, args...)
		command.Env = append(command.Env, "NOVA_TOKEN="+token)
		out, err := command.CombinedOutput()
		if (err == nil) != succeeds {
			t.Fatalf("nova %s: %v\n%s", args, err, out)
		}
		return string(out)
	}

	// A tenant's line works for the tenant and for the operator. A run with a wrong token leaves a hold, which can be ended.
	r.fillStream(u.server, "events", texts(5)...)
	r.fillStream(u.server, "acme/events", texts(3)...)
	issued, err := r.Command(r.nova, "token", "issue", "acme", "--basin", client.DefaultBasin, "--prefix", "acme/", "--auto-prefix",
		"--may", "read,append,manage", "--server", u.server.URL).Output()
	must(t, err)
	token := strings.TrimSpace(string(issued))
	undo := local(advised(t, as(token, true, "stream", "delete", "events", "--server", u.server.URL), "--bucket:")...)
	if out := as(token[:len(token)-4]+"AAAA", false, undo...); !strings.Contains(out, "NOVA_TOKEN=TOKEN nova stream recover") ||
		!strings.Contains(out, "has placed a hold") || strings.Contains(out, "nothing was changed") {
		t.Error(out)
	}
	resume := advised(t, r.run(true, "bytes may remain until", local("why", "acme/events")...), "resume it:")
	abort := append(slices.Clone(resume), "--abort")
	r.awaitStatus("data", "the unfinished recovery of nova-default/acme/events")
	r.run(true, "ended the hold", abort...)
	r.run(false, "no such unfinished recovery", abort...)
	r.run(true, "3 records", resume...)
	as(token, true, undo...)
	r.run(true, "the target already had 3 records", undo...)

	// A token for one stream gets a line that it may run.
	r.fillStream(u.server, "single", texts(2)...)
	issued, err = r.Command(r.nova, "token", "issue", "single", "--stream", "single", "--may", "read,append,manage", "--server", u.server.URL).Output()
	must(t, err)
	token = strings.TrimSpace(string(issued))
	undo = local(advised(t, as(token, true, "stream", "delete", "single", "--server", u.server.URL), "--bucket:")...)
	if out := as(token, true, undo...); !strings.Contains(out, "into nova-default/single: 1 stream, 2 records") {
		t.Error(out)
	}

	// A change of a policy names the old one.
	u.call(true, "had --max-age 0", "stream", "set", "events", "--max-age", "180d")
	out := u.call(true, "had --max-age 180d", "stream", "set", "events", "--max-age", "2s")
	r.run(true, `"age":15552000`, advised(t, out, "have already expired:")...)
	r.run(true, "The original had --max-age 180d", printed(t, out)...)
	u.call(true, "Existing streams keep", "basin", "set", client.DefaultBasin, "--max-age", "1h")
	u.call(true, "was --max-age 1h", "basin", "set", client.DefaultBasin, "--max-age", "30d")

	// A recovery without its last slot fails, until the loss is accepted.
	short := r.fillStream(u.server, "short", texts(1)...)
	_, err = short.Append(t.Context(), client.Batch{Records: texts(2)})
	must(t, err)
	await(t, "the slots are absorbed", func() bool {
		return strings.Contains(r.run(true, "", local("why", "short")...), "below number 3 are indexed")
	})
	undo = printed(t, u.call(true, "To undo this", "stream", "delete", "short"))
	r.run(true, "", local("backup", "now")...)
	slots := r.files("data/objects/local/*/chain/*/*/*")
	tool(t, "rm", slots[len(slots)-1])
	r.run(true, "already had 1 record", append(printed(t, r.run(false, "is missing in every store", undo...)), "--accept-loss")...)
}
