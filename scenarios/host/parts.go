package host

import (
	"slices"
	"strings"
	"sync"
)

// parts are the faults, clients and operators' actions that a seed has drawn, by name. make host SHRINK=1 leaves out
// those that a failure does not need. A nil value leaves out nothing.
type parts struct {
	without []string
	used    func(name string) // is called once for each part that runs

	seen sync.Map
}

// has reports whether a part runs.
func (p *parts) has(name string) bool {
	if p == nil {
		return true
	}
	name = strings.ReplaceAll(name, " ", "-")
	if slices.Contains(p.without, name) {
		return false
	}
	if _, again := p.seen.LoadOrStore(name, true); !again {
		p.used(name)
	}
	return true
}
