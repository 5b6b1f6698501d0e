package mutants

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// killerKind is the first word of a killed-by header.
type killerKind string

const (
	bySeeds  killerKind = "seeds"  // a seed of the simulator, recorded in faults/kills.txt
	byModel  killerKind = "model"  // a bounded model of sim/explore
	byScript killerKind = "script" // a script of scenarios/golden
	byHost   killerKind = "host"   // a seed of make host
	byTest   killerKind = "test"   // a Go test
)

// killer is a check that must fail under a mutant.
type killer struct {
	kind  killerKind
	name  string   // of the model, script or test
	pkg   string   // of the test, as in ./core/duty
	flags []string // for the test's binary
	seeds []uint64 // of the host: one of them, or of their kinds, must fail
}

// parseKiller parses the value of a killed-by header.
func parseKiller(text string) (killer, error) {
	kind, rest, _ := strings.Cut(text, " ")
	k, args := killer{kind: killerKind(kind)}, strings.Fields(rest)
	switch {
	case k.kind == bySeeds && len(args) == 0:
	case (k.kind == byModel || k.kind == byScript) && len(args) == 1:
		k.name = args[0]
	case k.kind == byHost && len(args) > 0:
		seeds, err := parseSeeds(args)
		if err != nil {
			return killer{}, fmt.Errorf("killed-by %q: %w", text, err)
		}
		k.seeds = seeds
	case k.kind == byTest && len(args) >= 2 && strings.HasPrefix(args[0], "./"):
		k.pkg, k.name, k.flags = args[0], args[1], args[2:]
	default:
		const want = "seeds, model NAME, script NAME, host SEED..., or test ./PACKAGE NAME [FLAGS]"
		return killer{}, fmt.Errorf("killed-by %q: want %s", text, want)
	}
	return k, nil
}

func parseSeeds(words []string) (seeds []uint64, err error) {
	for _, word := range words {
		seed, err := strconv.ParseUint(word, 10, 64)
		if err != nil {
			return nil, err
		}
		seeds = append(seeds, seed)
	}
	return seeds, nil
}

func (p *Planted) names(kind killerKind) bool {
	return slices.ContainsFunc(p.killedBy, func(k killer) bool { return k.kind == kind })
}

func (p *Planted) killedBySeeds() bool { return len(p.killedBy) == 0 || p.names(bySeeds) }

// needsLaw reports whether a killer of the mutant reports the invariant that was violated.
func (p *Planted) needsLaw() bool { return p.killedBySeeds() || p.names(byModel) }
