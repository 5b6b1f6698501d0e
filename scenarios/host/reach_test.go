package host

import (
	"slices"
	"testing"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/core/keys"
)

func TestAFaultExcusesOnlyWhatItCanHaveFailed(t *testing.T) {
	const slot, log, ms = "std/id/chain/b-standard/1/1", "std/id/" + keys.LogsPrefix + "1", time.Millisecond
	sent := time.Unix(1000, 0)
	at := func(name string, f fault, h hop, key string) injection {
		p := &process{node: &node{name: name, class: []core.Class{core.Standard}}}
		return injection{fault: f, hop: h, touched: key, seenBy: []*process{p}, from: sent, over: sent}
	}
	timed := func(i injection, ago, lasts time.Duration) injection {
		i.from, i.over = sent.Add(-ago), sent.Add(lasts-ago)
		return i
	}
	damaged := func(stream uint64) injection {
		name := keys.Settled{Bucket: basin, Stream: stream, HasInc: true}
		name.Inc.Generation, name.Inc.CreatedRev = 1, 1
		return at("b", bodyDamaged, toObject, "std/id/"+name.Key())
	}
	// Each request is sent to a, for stream 7, which b leads.
	led := leadership{"b-standard", 7, 1, 1}
	requests := map[string]failure{
		"append":     {route: appendRoute, after: led},
		"read":       {route: readRoute, after: led},
		"leaderless": {route: appendRoute, after: leadership{star: led.star}},
		"list":       {route: "GET /v1/streams"},
		"create":     {route: "POST /v1/streams"},
		"broken":     {route: "POST /v1/streams", broken: true},
	}
	leaderless := []string{"leaderless"}
	records := []string{"leaderless", "append", "read"}
	answered := slices.Concat(records, []string{"list", "create"})
	for name, c := range map[string]struct {
		fault   injection
		times   int
		excused []string
	}{
		"a short delay":               {timed(at("b", slowRequest, toObject, slot), 0, 300*ms), 1, nil},
		"two short delays":            {timed(at("b", slowRequest, toObject, slot), 0, 300*ms), 2, records},
		"a long delay":                {timed(at("b", slowRequest, toObject, slot), 0, 600*ms), 1, records},
		"a slot of the own star":      {at("a", requestLost, toObject, slot), 9, records},
		"a slot a second ago":         {timed(at("b", requestLost, toObject, slot), time.Second, 0), 9, leaderless},
		"a slot long ago":             {timed(at("b", requestLost, toObject, slot), aftermath+ms, 0), 9, nil},
		"a later fault":               {timed(at("a", starKilled, noHop, "a"), -time.Second, 0), 1, nil},
		"three reads of rows":         {at("a", answerLost, toReadRows, "name/x"), 3, leaderless},
		"four reads of rows":          {at("a", answerLost, toReadRows, "name/x"), 4, answered},
		"a transaction":               {at("a", answerLost, toWriteRows, "name/x"), 1, []string{"leaderless", "create"}},
		"one write of the log":        {at("a", busyOnce, toObject, log), 1, leaderless},
		"two writes of the log":       {at("a", busyOnce, toObject, log), 2, answered},
		"renewals of a lease":         {at("b", requestLost, toLease, "lease1"), 9, leaderless},
		"an object of the stream":     {damaged(7), 1, []string{"leaderless", "read"}},
		"an object of another stream": {damaged(8), 1, leaderless},
		"a connection to the star":    {at("a", clientCut, toStar, ""), 1, slices.Concat(records, []string{"broken"})},
		"an outage":                   {at("a", storeAway, noHop, ""), 1, answered},
		"an outage that is over":      {timed(at("a", storeAway, noHop, ""), 4*time.Second, time.Second), 1, leaderless},
		"the star's death":            {at("a", starKilled, noHop, "a"), 1, slices.Concat(answered, []string{"broken"})},
		"the leader's death":          {at("b", starKilled, noHop, "b"), 1, records},
		"a third star's death":        {at("c", starKilled, noHop, "c"), 1, leaderless},
		"an auditor's death":          {injection{fault: auditorKilled, seenBy: []*process{{node: &node{name: "auditor"}}}}, 1, nil},
		"a late claim of its chain":   {injection{fault: answerLost, blocks: "b-standard"}, 1, leaderless},
		"a late claim of another":     {injection{fault: answerLost, blocks: "b-express"}, 1, nil},
	} {
		faults := faultLog{records: slices.Repeat([]*injection{&c.fault}, c.times)}
		for kind, f := range requests {
			f.span, f.node, f.before = span{sent, sent.Add(10 * ms)}, "a", led
			if got := faults.explains(f); got != slices.Contains(c.excused, kind) {
				t.Errorf("%s excuses the request %q: %t", name, kind, got)
			}
		}
		if _, uses := faults.counts(); uses[failedRequest] != len(c.excused) {
			t.Errorf("%s: %d uses are counted, want %d", name, uses[failedRequest], len(c.excused))
		}
	}
	if got := nodeOf(backup.ReplaceableName + "-b-standard"); got != "b" {
		t.Errorf("a replaceable star of b is at %q", got)
	}
}
