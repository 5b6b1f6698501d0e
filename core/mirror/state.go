// Package mirror decides what a copy of a cluster's objects holds, and what may be removed from it
// (decision 0280). It is pure: prod/mirror sends the requests.
//
// # Objects
//
// All are below {cluster id}/nova/copy/.
//
//   - state/NUMBER, in the target, is its State. Each change creates the next number, so of two writers
//     only one goes on. Earlier numbers are then deleted.
//   - target, in the target, is empty, and follows its first state. A copy that has lost its state would
//     otherwise look like a server's own store.
//   - run/ID, in the source, is empty. It is written after the run has listed the source, so a source that
//     has it descends from what the run has listed. It is also the first object that the run adds to the target.
//   - done/ID, in the source, says for a status where a run has left a whole copy.
//   - taken, in the target, says that it is a server's store now, and no copy any more.
//   - choice/…, in a copy or a replica, is empty, and says that its restore has begun: see Provenance. There is one.
//
// A source keeps two objects for each target that it was ever copied to, and up to two more while a run is unfinished.
//
// Invariant: the source has the target's last mark, by Run.Rank, which is all that Rebuild can go by. An unfinished
// run may write its mark at any later time. So the source gives a mark up only once the target has a later one.
package mirror

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"nova/core"
	"nova/core/incident"
	"nova/core/keys"
)

// The keys and prefixes of this package's objects.
const (
	Prefix        = keys.OwnPrefix + "copy/"
	StatesPrefix  = Prefix + "state/"
	RunsPrefix    = Prefix + "run/"
	DonePrefix    = Prefix + "done/"
	ChoicesPrefix = Prefix + "choice/"
	TargetKey     = Prefix + "target"
	TakenKey      = Prefix + "taken"
	MovesPrefix   = keys.OwnPrefix + "moved/" // of a bucket that a server has moved to
)

// State is what a target knows of the copy in it.
type State struct {
	Whole   Run      // whose copy can be restored; "": none has finished
	Objects []uint64 // the sorted hashes of that copy's keys and sizes
	Damaged []string // the keys of that copy that were damaged in the source
	Pending Run      // which may have added other objects; or ""
	Servers []string // the objects of generations and terms that runs may have written
	Closed  bool     // a server is about to take the target, and no run may go on
	Writer  string   // a nonce, by which a process recognises its own state

	// Overtaken is the unfinished run before Pending, or "". The source keeps its mark too.
	Overtaken Run `json:",omitempty"`
	// Stopped says that no process of the cluster ran while the last run listed the source. See Start.
	Stopped bool `json:",omitempty"`
}

// StateKey is the key of a target's n-th state.
func StateKey(n uint64) string { return fmt.Sprintf("%s%016x", StatesPrefix, n) }

// NewestState returns the highest number of a state in a listing, or 0.
func NewestState(listed []core.Item) (n uint64) {
	for _, item := range listed {
		if digits, ok := strings.CutPrefix(item.Key, StatesPrefix); ok {
			number, _ := strconv.ParseUint(digits, 16, 64) // 0 for a key that Nova has not made
			n = max(n, number)
		}
	}
	return n
}

// Copied reports whether a key is of the objects that a copy has. Nothing else is ever removed from one.
func Copied(key string) bool {
	return !IsForeign(key) && !strings.HasPrefix(key, keys.HoldsPrefix) && hasAnyPrefix(key, keys.SlotsPrefix, "data/",
		keys.GenerationsPrefix, keys.ManifestsPrefix, keys.PartsPrefix, keys.LogsPrefix, keys.ReadLeasesPrefix,
		keys.PausesPrefix, keys.AcceptsLossKey, keys.AnswersPrefix, incident.Prefix, RunsPrefix)
}

func hasAnyPrefix(key string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// isOfServer reports whether a key is one that each restore or start writes before anything else.
func isOfServer(key string) bool {
	return strings.HasPrefix(key, keys.GenerationsPrefix) && !strings.HasPrefix(key, keys.QuestionsPrefix) && !IsForeign(key)
}

// IsMarkedInUse reports whether a listing has an object that only a server's own store gets.
func IsMarkedInUse(listed []core.Item) bool {
	return Has(listed, TakenKey) || Has(listed, DonePrefix) || Has(listed, MovesPrefix)
}

// InUse reports whether a server has used a store, whatever its state says. Releases that know no
// states leave a generation or a term that no run has announced.
func (s *State) InUse(listed []core.Item) bool {
	return IsMarkedInUse(listed) || slices.ContainsFunc(listed, func(item core.Item) bool {
		return isOfServer(item.Key) && !slices.Contains(s.Servers, item.Key)
	})
}

// Why a run must leave a target alone.
var (
	ErrNoCopy = errors.New("it has objects of this cluster that nova backup copy has not written, or a server has used it: copy to an empty place")
	ErrNewer  = errors.New("its copy is of a later state or another history of the cluster, as after a return to an older snapshot. It may have records that the server lacks: keep it, and copy to an empty place")
)

// Admit says why no run may write to a target. It takes a listing of the whole target, and a later
// one of the source's runs.
func (s *State) Admit(target, runs []core.Item) error {
	switch {
	case s.Closed, s.InUse(target):
		return ErrNoCopy
	case s.Whole == "" && s.Pending == "":
		if slices.ContainsFunc(target, func(item core.Item) bool { return Copied(item.Key) }) {
			return ErrNoCopy
		}
	case s.Whole != "" && !hasRun(runs, s.Whole), s.Whole == "" && !hasRun(runs, s.Pending):
		return ErrNewer
	}
	return nil
}

func hash(item core.Item) uint64 {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64([]byte(item.Key), uint64(item.Size)))
	return binary.BigEndian.Uint64(sum[:])
}

func (s *State) has(item core.Item) bool {
	_, found := slices.BinarySearch(s.Objects, hash(item))
	return found
}

// Tidy compares a listing of the target with its whole copy. Surplus is what an interrupted run has
// added, or has not removed yet: a restore would take it for a sign of lost objects.
func (s *State) Tidy(target []core.Item) (surplus []string, lacking int) {
	lacking = len(s.Objects)
	for _, item := range target {
		if s.has(item) {
			lacking--
		} else if Copied(item.Key) {
			surplus = append(surplus, item.Key)
		}
	}
	return surplus, lacking
}

// Plan is the steps of a run, in their order. Until After is written, the earlier copy stays whole.
type Plan struct {
	Discard []string    // from the target, once a new state has ended the run that added them
	Before  State       // is then written
	Add     []core.Item // to the target
	Last    []core.Item // the manifests, which follow once those have arrived
	After   State       // is written once all have arrived
	Remove  []string    // from the target, after that
	Bytes   int64       // of the new copy

	// Resumes is the unfinished run from which the source descends, or "". Its mark must be in the target
	// before the source gives up that of State.Overtaken.
	Resumes Run
}

// Removals returns the keys that the plan takes from the target for good, and that the source has had.
func (p *Plan) Removals() []string {
	if p.Resumes == "" {
		return p.Remove
	}
	return slices.DeleteFunc(slices.Concat(p.Remove, p.Discard), func(key string) bool {
		_, isReplaced := find(p.Add, key)
		return isReplaced
	})
}

// lateServers bounds the entries of State.Servers whose objects are neither in the target nor wanted.
const lateServers = 256

// Plan takes the arguments of Admit, and what Listings.Select has chosen since.
func (s *State) Plan(run Run, target, runs, chosen []core.Item) Plan {
	p := Plan{Before: State{Whole: s.Whole, Objects: s.Objects, Damaged: s.Damaged, Pending: run, Overtaken: s.Pending}, After: State{Whole: run}}
	wanted := slices.DeleteFunc(slices.Clone(chosen), func(item core.Item) bool {
		if strings.HasPrefix(item.Key, RunsPrefix) && !slices.Contains(runs, item) { // That run may have listed later slots.
			return true
		}
		of, isMark := strings.CutPrefix(item.Key, RunsPrefix)
		return isMark && slices.Contains([]Run{s.Whole, s.Pending, s.Overtaken}, Run(of)) // This run deletes them.
	})
	wanted = sorted(append(wanted, core.Item{Key: RunsPrefix + string(run)}))
	// A source that has gone back behind an unfinished run gives the same keys to other objects.
	trusted := s.Pending == "" || hasRun(runs, s.Pending)
	if trusted {
		p.Resumes = s.Pending
	}
	present := make([]bool, len(wanted))
	for _, item := range target {
		switch i, isWanted := find(wanted, item.Key); {
		case !Copied(item.Key):
			continue
		case isWanted && (s.has(item) || trusted && item == wanted[i]):
			wanted[i], present[i] = item, true // If the sizes differ, the source's object was damaged since.
		case s.has(item):
			p.Remove = append(p.Remove, item.Key)
		case p.Resumes != "" && (item.Key == s.Pending.Mark() || item.Key == s.Overtaken.Mark()): // One may be the last mark.
			p.Remove = append(p.Remove, item.Key)
		default:
			p.Discard = append(p.Discard, item.Key)
		}
		if isOfServer(item.Key) {
			p.Before.Servers = append(p.Before.Servers, item.Key)
		}
	}
	if p.Resumes != "" && s.Overtaken != "" && !hasRun(target, p.Resumes) { // This run writes it.
		p.Remove = append(p.Remove, p.Resumes.Mark())
	}
	for i, item := range wanted {
		p.After.Objects, p.Bytes = append(p.After.Objects, hash(item)), p.Bytes+item.Size
		switch {
		case present[i] && slices.Contains(s.Damaged, item.Key):
			p.After.Damaged = append(p.After.Damaged, item.Key)
		case present[i]:
		case strings.HasPrefix(item.Key, keys.ManifestsPrefix):
			p.Last = append(p.Last, item)
		case isOfServer(item.Key):
			p.Add, p.Before.Servers = append(p.Add, item), append(p.Before.Servers, item.Key)
		default:
			p.Add = append(p.Add, item)
		}
	}
	slices.Sort(p.After.Objects)
	// A run that this one overtakes may still write what it has announced.
	late := slices.DeleteFunc(slices.Clone(s.Servers), func(key string) bool { return slices.Contains(p.Before.Servers, key) })
	p.Before.Servers = append(late[max(len(late)-lateServers, 0):], p.Before.Servers...)
	p.After.Servers = p.Before.Servers
	return p
}

func sorted(items []core.Item) []core.Item {
	slices.SortFunc(items, func(a, b core.Item) int { return strings.Compare(a.Key, b.Key) })
	return items
}

func find(items []core.Item, key string) (int, bool) {
	return slices.BinarySearchFunc(items, key, func(item core.Item, key string) int { return strings.Compare(item.Key, key) })
}
