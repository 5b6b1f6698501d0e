package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
)

// fewestJudged is the number of seeds from which a search judges how many of them skip a check. Fewer may all be of one kind.
const fewestJudged = 30

// exemption is an entry of scenarios/host/excuses.go, and how often one seed has used it.
type exemption struct {
	What       string
	SkipsCheck bool
	Uses       int
}

// exemptions has the whole list for each seed that has passed.
type exemptions struct {
	mu     sync.Mutex
	bySeed map[uint64][]exemption
}

func (e *exemptions) add(seed uint64, text []byte) error {
	var list []exemption
	if err := json.Unmarshal(text, &list); err != nil {
		return fmt.Errorf("decode the exemptions of seed %d: %w", seed, err)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.bySeed == nil {
		e.bySeed = map[uint64][]exemption{}
	}
	e.bySeed[seed] = list
	return nil
}

// report prints how many seeds have used each exemption, and fails if most have skipped a check.
func (e *exemptions) report(w io.Writer) error {
	var list []exemption
	seeds, users := len(e.bySeed), map[string]int{}
	for _, list = range e.bySeed {
		for _, x := range list {
			users[x.What] += min(x.Uses, 1)
		}
	}
	var failures []error
	for _, x := range list {
		n, verb := users[x.What], "accept"
		if x.SkipsCheck {
			verb = "skip"
		}
		if n == 0 && seeds < fewestJudged {
			continue
		}
		if _, err := fmt.Fprintf(w, "%5d of %d seeds %s: %s\n", n, seeds, verb, x.What); err != nil {
			return err
		}
		if x.SkipsCheck && seeds >= fewestJudged && 2*n > seeds {
			failures = append(failures, fmt.Errorf("%d of %d seeds skip a check, so narrow its exemption: %s", n, seeds, x.What))
		}
	}
	return errors.Join(failures...)
}
