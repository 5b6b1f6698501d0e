package soak

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/poll"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/scenarios/internal/fleet"
)

func (c *trio) awaitStatus(says string) {
	c.tb.Helper()
	poll.Within(3*time.Minute).Match(c.tb, says, func() string {
		out, _ := c.Run(c.nova, "status", "--bucket=nova-standard") // Its text is judged.
		return out
	})
}

// expectAppends offers a load until 20 more appends are acknowledged.
func expectAppends(t *testing.T, load *fleet.Load) {
	t.Helper()
	before := load.Stats()
	defer load.Offer(20)()
	await(t, "appends are acknowledged", func() bool { return load.StatsSince(before).Acked >= 20 })
}

// A server of another cluster answers at the address of a stream's leader, and has a stream of the same name.
func TestPostgresPeerAddressLeadsToAnotherCluster(t *testing.T) {
	tier.Soak(t)
	t.Parallel()
	other := newTrio(t)
	other.must(other.servers[0].Start(other.nova))
	theirs := other.NewLoad(other.Client(time.Minute, other.servers[0]), 1)
	for name, postgres := range map[string]bool{"PostgreSQL": true, "etcd": false} {
		t.Run(name, func(t *testing.T) {
			f := fleet.Start(t, other.nova, fleet.Config{Postgres: postgres})
			survivor, leader := f.Star(other.nova, "survivor"), f.Star(other.nova, "leader", "--url", other.servers[0].URL)
			ours := f.NewLoad(f.Client(time.Minute, leader), 1)
			leader.Kill()
			ours.ReadFrom(f.Client(time.Minute, survivor))
			expectAppends(t, ours)
			for whose, load := range map[string]*fleet.Load{"this": ours, "the other": theirs} {
				if err := load.ReadBack(1); err != nil {
					t.Errorf("%s cluster: %v", whose, err)
				}
			}
		})
	}
}

// A copy of the database and of the bucket has the registrations of the original's servers.
func TestPostgresCopyForStagingKeepsItsRecords(t *testing.T) {
	tier.Soak(t)
	t.Parallel()
	production, staging := newTrio(t), newTrio(t)
	production.start(production.servers[0])
	load := production.NewLoad(production.Client(time.Minute, production.servers[0]), 1)
	resume := production.servers[0].Freeze()
	staging.must(exec.Command("cp", "-a", production.BucketsDir()+"/.", staging.BucketsDir()).Run())
	staging.Postgres = production.Postgres.Clone()
	resume()
	staging.Postgres.SQL("UPDATE nova.lease SET expires = now() + interval '1 minute'") // They outlast the copy's start.
	staging.start(staging.servers[0])
	ack, err := staging.Client(3*time.Minute, staging.servers[0]).Stream(client.DefaultBasin, "load/0").
		Append(t.Context(), client.Batch{Records: []client.Record{client.Bytes([]byte("staging"))}})
	if err != nil || ack.Start.SeqNum != 0 {
		t.Errorf("the append to the copy: %+v, %v", ack, err)
	}
	production.must(load.ReadBack(1))
}

func TestPostgresServerWithoutItsBucketStepsAside(t *testing.T) {
	tier.Soak(t)
	t.Parallel()
	c := newTrio(t)
	victim, other := c.servers[0], c.servers[1]
	c.start(victim, other)
	load := c.NewLoad(c.Client(time.Minute, victim), 4)
	expectAppends(t, load)
	mend := victim.LoseStore(false)
	load.ReadFrom(c.Client(time.Minute, other))
	expectAppends(t, load)
	c.awaitStatus(`(?s)serve-1-standard has stepped aside, because it cannot use the bucket nova-standard.*serve-2-standard +alive, standard; serving, leads 4 active`)
	await(t, "only the other auditor is registered", func() bool { return c.Rows("auditor/serve-1") == 0 && c.Rows("auditor/serve-2") == 1 })
	if status, text := get(t, victim.URL+"/readyz", ""); status != http.StatusServiceUnavailable || strings.Contains(text, "nova-standard") {
		t.Errorf("/readyz tells clients %d %s", status, text)
	}
	if victim.Metric("nova_standing_aside") != 1 || other.Probe("/readyz") != http.StatusOK {
		t.Error("the wrong server has stepped aside")
	}
	mend()
	await(t, "the server returns", func() bool { return victim.Probe("/readyz") == http.StatusOK })
	other.Stop()
	load.ReadFrom(c.Client(time.Minute, victim))
	expectAppends(t, load)
	c.must(load.ReadBack(4))
}

func get(t *testing.T, url, token string) (status int, body string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, url, nil) // The URL is the fleet's.
	request.Header = http.Header{"S2-Basin": {client.DefaultBasin}, "Authorization": {"Bearer " + token}}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = answer.Body.Close() }()
	text, _ := io.ReadAll(answer.Body) // The text is judged.
	return answer.StatusCode, string(text)
}

func TestPostgresServersThatDisagreeAreReported(t *testing.T) {
	tier.Soak(t)
	t.Parallel()
	c := newTrio(t)
	a, b := c.servers[0], c.servers[1]
	fileA, fileB := filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")
	addToken := func(name string) string {
		out, err := c.Run(c.nova, "token", name, "--file", fileA, "--basin", "*", "--may", "read,append,manage")
		c.must(err)
		return regexp.MustCompile(`nova_\S{20,}`).FindString(out)
	}
	copyFile := func() {
		text, err := os.ReadFile(fileA)
		c.must(err)
		c.must(os.WriteFile(fileB, append([]byte("# A comment is no difference.\n"), text...), 0o600))
	}
	shared := addToken("shared")
	copyFile()
	a.Env, b.Env = []string{"NOVA_TOKENS=" + fileA}, []string{"NOVA_TOKENS=" + fileB, "NOVA_DOMAIN=b.example"}
	c.start(a, b)
	command := func(args ...string) string {
		cmd := c.Command(c.nova, args...)
		cmd.Env = append(cmd.Env, "NOVA_SERVER="+b.URL, "NOVA_TOKEN="+shared)
		out, _ := cmd.CombinedOutput() // Its text is judged.
		return string(out)
	}
	const tail = "/v1/streams/s/records/tail"
	created := command("stream", "create", "s")
	if status, text := get(t, b.URL+tail, shared); status != http.StatusOK {
		t.Fatal(created, text)
	}
	added := addToken("added")
	c.awaitStatus(`(?s)servers differ in --domain.*servers differ in --tokens: "1 token, .*" on serve-2-standard, "2 tokens, .*" on serve-1-standard`)
	for _, s := range []*fleet.Process{a, b} {
		await(t, "the refusal names the server and the file", func() bool {
			status, text := get(t, s.URL+tail, added)
			return status == http.StatusUnauthorized && strings.Contains(text, "serve-2-standard") && strings.Contains(text, "--tokens")
		})
	}
	if out := command("token", "revoke", "added"); !strings.Contains(out, "--tokens file") {
		t.Errorf("nova token revoke says: %s", out)
	}
	copyFile()
	b.Env = b.Env[:1]
	b.Restart(c.nova)
	c.awaitStatus("HEALTHY")
}

func TestPostgresStreamsStayTogetherOnRequest(t *testing.T) {
	tier.Tools(t)
	t.Parallel()
	const streams = 40
	c := newTrio(t, "--spread-streams=false")
	c.start(c.servers[:2]...)
	load := c.NewLoad(c.Client(time.Minute, c.servers[1]), streams)
	expectAppends(t, load)
	c.awaitStatus(fmt.Sprintf(`serve-1-standard +alive, standard; serving, leads %d active`, streams))
	if slots := c.servers[1].Requests()["PUT slot"]; slots > 0 || c.servers[1].Metric("nova_forwarded_requests_total") < streams {
		t.Errorf("the younger server has written %d slots, and should only forward", slots)
	}
}
