package seeds

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/incident"
	"nova/internal/testkit/steptest"
	"nova/internal/testkit/tier"
	"nova/prod/admin"
	"nova/prod/auditor"
	"nova/prod/cluster"
)

// operatorTasks are steps of the seeds, each with the history that gives its commands work.
var operatorTasks = map[string][]func(*clusterSeed){
	"init":            {func(s *clusterSeed) { s.change(0, s.create) }, (*clusterSeed).checkBackedUp},
	"add a bucket":    {(*clusterSeed).createEmpty, (*clusterSeed).addBucket},
	"repair-identity": {(*clusterSeed).createEmpty, (*clusterSeed).repairIdentity},
	"pause":           {(*clusterSeed).createEmpty, (*clusterSeed).pauseAndResume},
	"incident":        {(*clusterSeed).createEmpty, (*clusterSeed).listIncidents},
	"backup":          {(*clusterSeed).createEmpty, (*clusterSeed).write, (*clusterSeed).backUp},
	"restore":         {(*clusterSeed).createEmpty, (*clusterSeed).write, func(s *clusterSeed) { s.restore(false) }},
	"retire":          {(*clusterSeed).drawHistory, (*clusterSeed).retire},
	"decommission":    {(*clusterSeed).drawHistory, (*clusterSeed).decommission},
	"parked":          {(*clusterSeed).drawHistory, (*clusterSeed).parkAndPutBack},
	"reclaim":         {(*clusterSeed).drawHistory, (*clusterSeed).reclaim},
	"verify":          {(*clusterSeed).findDamage, (*clusterSeed).verify},
	"scrub":           {(*clusterSeed).drawHistory, (*clusterSeed).damageRecords, (*clusterSeed).scrub},
	"lost":            {(*clusterSeed).findDamage, (*clusterSeed).listMissing, (*clusterSeed).acceptLoss},
	"repair":          {(*clusterSeed).findDamage, (*clusterSeed).repair},
}

// Each request of an operator's command fails in turn, with its retries, while all others succeed. The command
// gives the true result or an error, and a repeat completes it. Of a few cases of each task, the one with the most
// requests is taken. A push fails only about a dozen of them; the long form fails all, and also loses their replies.
func TestEachRequestOfACommandFailsInTurn(t *testing.T) {
	tier.Computing(t)
	const cases, inAPush = 6, 12
	for name, steps := range operatorTasks {
		t.Run(name, func(t *testing.T) {
			seed, requests := 0, 0
			for other := range cases {
				if n := runTask(t, steps, other, requestAim{}); n > requests {
					seed, requests = other, n
				}
			}
			if requests == 0 {
				t.Fatal("no case runs a command")
			}
			kinds, stride := []faultKind{lostRequest}, max(1, requests/inAPush)
			if tier.Selected("soak") {
				kinds, stride = append(kinds, lostReply), 1
			}
			for _, kind := range kinds {
				for request := 0; request < requests && !t.Failed(); request += stride {
					t.Run(fmt.Sprint(kind, " ", request), func(t *testing.T) {
						runTask(t, steps, seed, requestAim{kind: kind, request: request})
					})
				}
			}
		})
	}
}

// requestAim replaces the drawn faults of a case by a single one. The zero value injects none.
type requestAim struct {
	kind    faultKind
	request int // counted over all commands of the case
	sent    int
}

// runTask runs a case on a new cluster, and returns how many requests its commands have sent. One seed always
// gives the same draws.
func runTask(t *testing.T, steps []func(*clusterSeed), seed int, aim requestAim) (requests int) {
	draws := make([]byte, 1<<15)
	_, _ = rand.NewChaCha8([32]byte{byte(seed)}).Read(draws) // It cannot fail.
	rapid.MakeFuzz(steptest.Property(func(c *steptest.Case) {
		s := newClusterSeed(c, "ab/x")
		s.aim = &aim
		for _, step := range steps {
			step(s)
		}
	}))(t, draws)
	return aim.sent
}

// runAimed runs a command, and repeats it if the fault has hit it. A retry has the name of its request.
func (s *clusterSeed) runAimed(run command) {
	s.Helper()
	s.attempt(commandFault{kind: s.aim.kind, after: s.aim.request - s.aim.sent, words: math.MaxInt, most: math.MaxInt}, run)
	s.aim.sent += s.requests
	if s.disturbed() {
		s.once(run)
	}
}

func (s *clusterSeed) createEmpty() { s.once(s.create) }

// findDamage gives a cluster damage that a scrub has recorded.
func (s *clusterSeed) findDamage() {
	s.drawHistory()
	s.damageRecords()
	s.once(s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		return admin.Scrub(ctx, c, admin.ScrubOptions{Report: true}, &admin.Scrubbed{})
	}))
}

func (s *clusterSeed) listIncidents() {
	want := []auditor.IncidentFile{{Name: "0000000000001-gc-1.incident", Bytes: "one"}, {Name: "0000000000002-gc-1.incident", Bytes: "two"}}
	for _, f := range want {
		s.setObject(core.Obj{Store: "a", Key: incident.Prefix + f.Name}, f.Bytes)
	}
	s.query(s.inCluster(func(ctx context.Context, c *cluster.Cluster) error {
		got, err := auditor.IncidentFiles(ctx, c.Buckets)
		s.expect(err != nil || slices.Equal(got, want), "the incident files are %v, and the operator gets %v", want, got)
		return err
	}))
}
