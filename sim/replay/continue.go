package replay

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"nova/core"
	"nova/faults"
	"nova/sim"
	"nova/sim/record"
)

// ContinueOptions says from where and how to continue.
type ContinueOptions struct {
	From    uint64 // the last turn that is replayed
	Seed    uint64
	Plan    *faults.Plan // nil: drawn from the seed
	Effects int          // replies that are delivered; 0: 4000
	Log     io.Writer    // gets a line for each event; may be nil
	// Whole says that all processes of the cluster have written to this journal since the
	// cluster was empty. Then the whole world is known, and laws 1 to 3 are judged too.
	Whole bool
	// Clients adds clients who append, trim, delete and read.
	Clients bool
}

// Continuation says what has happened after the turn.
type Continuation struct {
	Replay       *Result
	Now          core.Ms  // time of the turn
	Resumed      []string // machines that have gone on
	LeftOut      []string // machines that could not go on, because their state is not known
	Rows         int
	Objects      int
	Dark         int // objects that exist, but whose footer is not known
	Uploads      int
	UnsureWrites int // earlier writes that may or may not have landed: the run assumes that they have not
	Whole        bool
	Report       *sim.Report    // nil if the replay has diverged before the turn
	Record       *record.Record // of the run, if it has violated an invariant; its scene is Scene
}

// ErrNotWhole is wrapped by Continue's error if the world is said to be whole and is not: the
// journal has a hole, or the world breaks a law before anything moves.
var ErrNotWhole = errors.New("the journal does not hold the whole world")

// ErrNoMachine is wrapped by Continue's error if no machine is at work at the turn.
var ErrNoMachine = errors.New("no machine of the journal is at work there")

// Continue replays the journals of a cluster up to a turn, and lets the simulator continue from there.
// The turn is of the first journal. If there are several, the stars and auditors of all start again at that turn, as
// after a crash.
func Continue(dirs []string, o ContinueOptions) (*Continuation, error) {
	if len(dirs) == 0 {
		return nil, ErrNoJournal
	}
	result := &Continuation{Whole: o.Whole}
	x, err := resumeAt(dirs, o, result)
	switch {
	case err != nil:
		return nil, err
	case x == nil:
		return result, nil
	}
	if err := x.build(); err != nil {
		return nil, err
	}
	c := x.config()
	c.Log = o.Log
	result.Report = sim.Guarded(c)
	if result.Report.Breach != nil {
		result.Record = record.Run(c).Record
	}
	return result, nil
}

// resumeAt replays the first journal up to a turn, and returns the scene there, or nil after a divergence.
func resumeAt(dirs []string, o ContinueOptions, result *Continuation) (*scene, error) {
	p := newPlayer(Options{To: o.From})
	p.known = newKnowledge()
	if err := p.readJournal(dirs[0]); err != nil {
		return nil, err
	}
	result.Replay, result.UnsureWrites = &p.result, p.known.unsureWrites
	if p.result.Divergence != nil {
		return nil, nil
	}
	if why := p.result.whyNotWhole(); o.Whole && why != "" {
		return nil, fmt.Errorf("go on from turn %d: %w: %s", o.From, ErrNotWhole, why)
	}
	if p.result.LastTurn < o.From {
		return nil, fmt.Errorf("go on from turn %d: %w: its last turn is %d", o.From, ErrPastEnd, p.result.LastTurn)
	}
	if len(dirs) > 1 {
		return restartFleet(dirs, o, result)
	}
	x := newScene(o, result, p.known)
	x.live = p.resumable(result)
	if len(x.live) == 0 {
		return nil, fmt.Errorf("go on from turn %d: %w (its first turn is %d)", o.From, ErrNoMachine, p.result.FirstTurn)
	}
	return x, nil
}

// restartFleet returns the scene of several journals at a turn of the first.
func restartFleet(dirs []string, o ContinueOptions, result *Continuation) (*scene, error) {
	h, err := readHistory(dirs, 0)
	if err != nil {
		return nil, err
	}
	x, err := h.sceneAt(h[0], o.From, nil)
	if err != nil {
		return nil, err
	}
	if o.Whole && !x.options.Whole {
		return nil, fmt.Errorf("go on from turn %d: %w: the journals show writes that they have not recorded", o.From, ErrNotWhole)
	}
	result.Now = x.result.Now
	x.options, x.result = o, result
	for _, c := range x.live {
		result.Resumed = append(result.Resumed, c.begin.String()+", starts again")
	}
	return x, nil
}

// resumable returns the machines that can go on, stars and auditors first.
func (p *player) resumable(on *Continuation) (live []*rootMachine) {
	for _, n := range p.beginOrder {
		c := p.machines[n]
		switch {
		case c == nil || c.pending == nil || c.turns == 0: // the machine has ended, or has not begun
		case c.turnsMissing || c.strayReply:
			on.LeftOut = append(on.LeftOut, c.begin.String())
		default:
			live = append(live, c)
			on.Now = max(on.Now, c.lastTime)
		}
	}
	slices.SortStableFunc(live, func(a, b *rootMachine) int { return int(a.begin.Role) - int(b.begin.Role) })
	for _, c := range live {
		on.Resumed = append(on.Resumed, fmt.Sprintf("%s, %d effects in flight", &c.begin, len(c.pending)))
	}
	return live
}

// Print writes the continuation for people.
func (on *Continuation) Print(w io.Writer) error {
	if err := on.Replay.Print(w); err != nil || on.Report == nil {
		return err
	}
	var b strings.Builder
	fmt.Fprintf(&b, "on from %s, with what the journal tells of the world: %d rows, %d objects (and %d that are dark), %d unfinished uploads\n", timeText(on.Now), on.Rows, on.Objects, on.Dark, on.Uploads)
	if on.UnsureWrites > 0 {
		fmt.Fprintf(&b, "note: %d earlier writes may or may not have landed: here they have not\n", on.UnsureWrites)
	}
	for _, r := range on.Resumed {
		fmt.Fprintf(&b, "  %s\n", r)
	}
	for _, r := range on.LeftOut {
		fmt.Fprintf(&b, "  left out, because its state is not known: %s\n", r)
	}
	r := on.Report
	fmt.Fprintf(&b, "judged: %s\nfaults: %s\n", judgedLaws(on.Whole), r.Plan.String())
	if r.Breach == nil {
		fmt.Fprintf(&b, "seed %d: %d effects, %d changes, every checked invariant holds\n", r.Seed, r.Count.Effects, r.Count.Changes)
	} else {
		fmt.Fprintf(&b, "seed %d violates invariant %s after %d effects: %s\n", r.Seed, r.Breach.Law, r.Count.Effects, r.Breach.What)
	}
	_, err := io.WriteString(w, b.String())
	return err
}
