package replay

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"nova/core"
	"nova/faults/boundaries"
	"nova/sim/story"
)

// ErrNoSuchKey is wrapped by PrintKey's error if no effect is about the key.
var ErrNoSuchKey = errors.New("give the key of an object or a row, or a part of one")

// PrintKey lists, in the order of time, the turns of some journals whose effects read or write a
// key: an object, a row, or a part of either. For an object these include the refs that name it
// and the markers that watch it. With to > 0, it reads each journal only up to that turn.
func PrintKey(w io.Writer, dirs []string, to uint64, key string) error {
	h, err := readHistory(dirs, to)
	if err != nil {
		return err
	}
	if _, object, ok := strings.Cut(key, ":"); ok && (isSlotKey(object) || strings.HasPrefix(object, "data/")) {
		key = object // A violation names the store too.
	}
	subject := keySubject{Subject: story.NewSubject(key)}
	subject.findRefs(h)
	effects := h.effects(func(e *effect) bool { return e.about(&subject) != "" })
	if len(effects) == 0 {
		return fmt.Errorf("no recorded turn reads or writes %q: %w", key, ErrNoSuchKey)
	}
	slices.SortStableFunc(effects, func(a, b *effect) int { return cmp.Compare(a.sent.now, b.sent.now) })
	steps := map[*timeline]map[*effect]string{}
	for _, line := range h {
		if steps[line], err = stepsOf(line, effects); err != nil {
			return err
		}
	}
	lines := make([]string, len(effects))
	for i, e := range effects {
		lines[i] = fmt.Sprintf("%s  %s  %s  %s  %s -> %s", timeText(e.sent.now), Turn{e.line.dir, e.sent.serial},
			e.machine.begin.Role, cmp.Or(steps[e.line][e], "-"), e.about(&subject), e.reply.Outcome)
	}
	return printLines(w, lines)
}

// keySubject is a key, and the versions of refs that were seen to name it.
type keySubject struct {
	story.Subject
	refs map[core.Version]bool
}

func (s *keySubject) findRefs(h history) {
	s.refs = map[core.Version]bool{}
	add := func(key string, rev int64, val string) {
		if relation, _ := s.RelationTo(key, val); relation >= story.Watches && strings.HasPrefix(key, "ref/") {
			s.refs[core.Version{Key: key, Rev: rev}] = true
		}
	}
	for _, e := range h.effects(func(e *effect) bool { return e.op.IsMeta() && e.reply.Outcome == core.OK }) {
		for _, row := range e.rowsRead() {
			add(row.Key, row.Rev, row.Val)
		}
		for _, w := range e.op.Txn {
			if isPut(w) {
				add(w.Version.Key, e.reply.Rev, w.Val)
			}
		}
	}
}

// isReplacedBy reports whether a transaction compares a ref at a version that names the subject.
func (s *keySubject) isReplacedBy(txn []core.Write, key string) bool {
	return slices.ContainsFunc(txn, func(w core.Write) bool { return w.Verb == core.VIf && w.Version.Key == key && s.refs[w.Version] })
}

// about says what an effect does to a subject, or returns "".
func (e *effect) about(s *keySubject) string {
	concerns := func(key, val string) bool {
		relation, _ := s.RelationTo(key, val)
		return relation >= story.Watches || s.isReplacedBy(e.op.Txn, key) || strings.Contains(key, s.Key) || strings.Contains(story.ShortKey(key), s.Key)
	}
	var parts []string
	switch op := &e.op; {
	case op.IsStore() && concerns(op.Key, ""):
		return op.Kind.String() + " " + objectName(op.Obj())
	case op.Kind == core.KGet && concerns(op.Key, e.reply.Val):
		return "get " + op.Key
	case op.Kind == core.KScan:
		for _, row := range e.rowsRead() {
			if concerns(row.Key, row.Val) {
				parts = append(parts, "scan finds "+row.Key)
			}
		}
	}
	for _, w := range e.op.Txn {
		key := w.Version.Key
		switch {
		case isPut(w) && concerns(key, w.Val):
			parts = append(parts, "put "+key)
		case w.Verb == core.VDel && concerns(key, ""):
			parts = append(parts, "del "+key)
		case w.Verb == core.VDelRange && (concerns(key, "") || key <= s.Key && s.Key < w.Val):
			parts = append(parts, "del from "+key+" to "+w.Val)
		}
	}
	return strings.Join(parts, ", ")
}

// stepsOf replays a journal to name the steps that sent its effects among some. It lacks those
// after a divergence, and those of machines whose state is missing.
func stepsOf(line *timeline, effects []*effect) (map[*effect]string, error) {
	wanted, steps, last := map[uint64][]*effect{}, map[*effect]string{}, uint64(0)
	for _, e := range effects {
		if e.line == line {
			wanted[e.sent.serial] = append(wanted[e.sent.serial], e)
			last = max(last, e.sent.serial)
		}
	}
	if last == 0 {
		return steps, nil
	}
	p := newPlayer(Options{To: last})
	p.afterTurn = func(serial uint64, x *core.Exchange) {
		for _, e := range wanted[serial] {
			if i := slices.IndexFunc(x.Effects, func(sent core.Effect) bool { return sent.Path == e.path }); i >= 0 {
				steps[e] = boundaries.StepName(x.Steps[i])
			}
		}
	}
	return steps, p.readJournal(line.dir)
}
