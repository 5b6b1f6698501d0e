// Guidance compares the processor time to the first failure of a search that is guided by coverage
// with that of plain seeds, for five mutants that take over 100 seeds.
//
//	go run ./cmd/internal/fuzz/guidance -trials 7 -cap 50s
//
// All five are in one build, and a failure's message tells whose it is. They fail so seldom that they
// hardly hide each other, and each trial measures five times as much.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"nova/faults"
	"nova/faults/mutants"
	"nova/sim"
	"nova/sim/clients"
)

var subjects = [...]struct {
	name    string
	message *regexp.Regexp
}{
	{"clock-retention-trims-what-is-not-old", regexp.MustCompile(`retention|watermark rises`)},
	{"floor-full-reap-trusts-its-marker", regexp.MustCompile(`objects to the reap|object does not exist|backup may still|the floor is`)},
	{"roll-a-session-goes-on-after-a-refusal", regexp.MustCompile(`out of order|refused without cause`)},
	{"publish-without-truncation", regexp.MustCompile(`ends elsewhere|overlap|objects to the denorm`)},
	{"f24-a-slot-of-a-fences-size-proves-nothing", regexp.MustCompile(`acknowledged|lost|cuts`)},
}

var (
	first    = flag.Uint64("first", 1, "the first trial")
	trials   = flag.Uint64("trials", 7, "how many trials each strategy gets")
	limit    = flag.Duration("cap", 50*time.Second, "the processor time of a trial")
	strategy = flag.String("strategy", "", "run one trial in this build, guided or plain")
)

func main() {
	flag.Parse()
	if *strategy != "" {
		trial(*strategy == "guided")
	} else if err := compare(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func processorTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		log.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// trial prints the seconds until each mutant's first failure, or 0 if it has none.
func trial(guided bool) {
	sim.CollectSeldom()
	var found [len(subjects)]float64
	g, from := newGuide(*first), *first*1e6
	seed := from
	for ; processorTime() < *limit && slices.Contains(found[:], 0); seed++ {
		c := sim.Config{Seed: seed, Restores: seed%5 == 4, Scene: clients.Nova}
		if guided {
			c = g.next(c)
		}
		r := sim.Guarded(c)
		if r.Breach == nil {
			if guided {
				g.learn(c, r)
			}
			continue
		}
		whose := "none"
		for i, s := range subjects {
			if s.message.MatchString(r.Breach.What) {
				if whose = s.name; found[i] == 0 {
					found[i] = processorTime().Seconds()
				}
				break
			}
		}
		log.Printf("%s %d: %.1f s, varied %t, %s: %.200s", *strategy, *first, processorTime().Seconds(), c.Tape != nil, whose, r.Breach)
	}
	log.Printf("%s %d: %d runs, first failures %.1f", *strategy, *first, seed-from, found)
	for _, seconds := range found {
		fmt.Println(seconds)
	}
}

// build builds this program with the mutants.
func build(ctx context.Context, scratch string) (string, error) {
	root, err := faults.ModuleRoot(".")
	if err != nil {
		return "", err
	}
	all, err := mutants.Load(filepath.Join(root, "faults", "planted"))
	if err != nil {
		return "", err
	}
	var chosen []*mutants.Planted
	for _, s := range subjects {
		chosen = append(chosen, &all[slices.IndexFunc(all, func(p mutants.Planted) bool { return p.Name == s.name })])
	}
	overlay, err := mutants.Overlay(root, scratch, chosen...)
	if err != nil {
		return "", err
	}
	binary := filepath.Join(scratch, "guidance")
	cmd := exec.CommandContext(ctx, "go", "build", "-overlay", overlay, "-o", binary, "nova/cmd/internal/fuzz/guidance")
	cmd.Stderr = os.Stderr
	return binary, cmd.Run()
}

// result sums up trials. One that finds nothing counts with its whole time.
type result struct {
	found   int
	seconds float64
}

func (r result) String() string {
	return fmt.Sprintf("%2d found, %5.1f s each", r.found, r.seconds/float64(r.found))
}

func measure(ctx context.Context, binary, strategy string, results *[len(subjects)]result) error {
	for n := range *trials {
		cmd := exec.CommandContext(ctx, binary, "-strategy", strategy, "-first", fmt.Sprint(*first+n), "-cap", limit.String())
		cmd.Env, cmd.Stderr = append(os.Environ(), "GOMAXPROCS=1"), os.Stderr
		out, err := cmd.Output()
		if err != nil {
			return err
		}
		for i, text := range strings.Fields(string(out)) {
			var seconds float64
			if _, err := fmt.Sscan(text, &seconds); err != nil {
				return err
			}
			if seconds == 0 {
				seconds = limit.Seconds()
			} else {
				results[i].found++
			}
			results[i].seconds += seconds
		}
	}
	return nil
}

func compare(ctx context.Context) (err error) {
	scratch, err := os.MkdirTemp("", "nova-guidance-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()
	binary, err := build(ctx, scratch)
	if err != nil {
		return err
	}
	var plain, guided [len(subjects)]result
	both, ctx := errgroup.WithContext(ctx)
	both.Go(func() error { return measure(ctx, binary, "plain", &plain) })
	both.Go(func() error { return measure(ctx, binary, "guided", &guided) })
	if err := both.Wait(); err != nil {
		return err
	}
	for i, s := range subjects {
		fmt.Printf("%-44s plain: %s   guided: %s\n", s.name, plain[i], guided[i])
	}
	return nil
}
