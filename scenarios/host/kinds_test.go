package host

import (
	"fmt"
	"testing"
)

// runOfSeed returns what a seed runs, and a name that it shares with the seeds of its kind.
func runOfSeed(t *testing.T, seed uint64) (kind string, live func(Life) Report) {
	switch {
	case hasOneServer(seed) && seed%directoriesEvery != directoriesAt && seed%deploysEvery != deploysAt:
		return "one-server", Life.runOnOneServer
	case seed%longEvery == 0:
		n := disasterKind(seed / longEvery % 1024)
		return fmt.Sprintf("disaster-%d", n%numDisasters), func(l Life) Report { return liveThroughDisasters(t, l, n) }
	case seed%copiesEvery == copiesAt:
		return "copy", liveWithACopy
	case seed%bucketsEvery == bucketsAt:
		n := bucketFault(seed / bucketsEvery % uint64(numBucketFaults))
		return fmt.Sprintf("bucket-%d", n), func(l Life) Report { return l.runWithBucketFault(n) }
	case seed%operatorsEvery == operatorsAt:
		n := seed / operatorsEvery % uint64(len(operatorTasks))
		return fmt.Sprintf("operator-%d", n), func(l Life) Report { return liveWithAnOperator(t, l) }
	case seed%directoriesEvery == directoriesAt:
		return "directory", Life.runOnADirectory
	case seed%crowdsEvery == crowdsAt:
		n := seed / crowdsEvery
		return fmt.Sprintf("crowd-%d", n%uint64(len(crowdKinds))), func(l Life) Report { return l.runWithACrowd(n) }
	case seed%serversEvery == serversAt:
		n := seed / serversEvery % uint64(len(serverRuns))
		return fmt.Sprintf("servers-%d", n), serverRuns[n]
	case seed%mishapsEvery == mishapsAt:
		n := seed / mishapsEvery % uint64(len(mishapRuns))
		return fmt.Sprintf("mishap-%d", n), mishapRuns[n]
	case seed%deploysEvery == deploysAt:
		return "deploys", Life.runWithDeploys
	case seed%rollingEvery == rollingAt:
		return "rolling", Life.runWithRollingRestarts
	}
	return "ordinary", func(l Life) Report { return l.run() }
}

// No kind is hidden by the ones before it. faults/mutants reads this test's log, to replace a
// mutant's stale seeds by others of their kind.
func TestEveryKindOfSeedRecurs(t *testing.T) {
	const seeds, fewest = 6000, 20
	byKind := map[string][]uint64{}
	for seed := uint64(1); seed <= seeds; seed++ {
		kind, _ := runOfSeed(t, seed)
		byKind[kind] = append(byKind[kind], seed)
	}
	for kind, of := range byKind {
		t.Logf("seeds of %s: %v", kind, of)
		if len(of) < fewest {
			t.Errorf("only %d of %d seeds are of the kind %s", len(of), seeds, kind)
		}
	}
}
