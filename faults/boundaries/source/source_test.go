package source

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"nova/faults/boundaries"
	"nova/internal/testkit/tier"
)

const root = "../../.."

// The committed list is what the source says: a new effect is a new line.
//
// Spec I2: Every step that sends an effect is a crash point with the name of the step, listed from
// the source and not from what runs reached
func TestListIsTheSource(t *testing.T) {
	tier.Long(t)
	list, err := Read(os.DirFS(root))
	if err != nil {
		t.Fatal(err)
	}
	if len(list.Boundaries) < 150 || len(list.Machines) < 30 {
		t.Errorf("only %d boundaries of %d machines", len(list.Boundaries), len(list.Machines))
	}
	is, err := os.ReadFile("../list.txt")
	if want := list.String(); err != nil || string(is) != want {
		t.Errorf("list.txt is not what the source sends (%v): go generate ./faults/boundaries\n%s", err, difference(string(is), want))
	}
}

func difference(a, b string) string {
	as, bs := strings.Split(a, "\n"), strings.Split(b, "\n")
	var out []string
	for _, l := range as {
		if !slices.Contains(bs, l) {
			out = append(out, "- "+l)
		}
	}
	for _, l := range bs {
		if !slices.Contains(as, l) {
			out = append(out, "+ "+l)
		}
	}
	return strings.Join(out, "\n")
}

// with is the engine of the core, and one file of a duty.
func with(t *testing.T, duty string) fstest.MapFS {
	tree := fstest.MapFS{"core/duty/m.go": {Data: []byte(duty)}, "core/duty/m_test.go": {Data: []byte("no Go")}}
	files, err := filepath.Glob(filepath.Join(root, "core", "*.go"))
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		tree["core/"+filepath.Base(f)] = &fstest.MapFile{Data: text}
	}
	return tree
}

// machine is a process's machine with every way to send.
const machine = `package duty

import "nova/core"

type registrar struct {
	step  registrarStep
	call  core.Call
	parts core.Group[core.Call]
	other child
}

type registrarStep uint8

const (
	readRow registrarStep = iota
	sendParts
	writeRow
	readBeside
)

func (m *registrar) Step(t core.Turn) bool {
	for {
		switch core.AtStep(&t, m.step) {
		case readRow:
			if r, v := lookup(&m.call, t, "a"); v != core.Done || r.Outcome == core.Absent {
				return false
			}
			m.step = sendParts
		case sendParts:
			if !m.parts.Run(t, 3, 3, func(i int, c *core.Call, t core.Turn) bool {
				_, ok := c.AwaitFunc(t, func() core.Op { return part(t, i) })
				return ok
			}) {
				return false
			}
			m.step = writeRow
		case writeRow:
			v := m.commit(t, func() core.Op { return core.Op{Kind: core.KTxn} })
			return v == core.Done && m.other.step(t)
		}
	}
}

func part(t core.Turn, i int) core.Op {
	if t.Now > 0 {
		return core.CopyPart(core.Obj{}, "", i, core.Piece{}, 0)
	}
	return core.UploadPart(core.Obj{}, "", i, nil, 0)
}

// lookup sends for its caller.
func lookup[T string](c *core.Call, t core.Turn, key T) (*core.Reply, core.Verdict) {
	r, ok := c.Await(t, core.Get(string(key)))
	if !ok {
		return nil, core.Working
	}
	return r, core.Done
}

// commit sends what its caller passes, by a helper of its own.
func (m *registrar) commit(t core.Turn, txn func() core.Op) core.Verdict { return await(&m.call, t, txn) }

func await(c *core.Call, t core.Turn, op func() core.Op) core.Verdict {
	if _, ok := c.AwaitFunc(t, func() core.Op { return op() }); !ok {
		return core.Working
	}
	return core.Done
}

// child has no step of its own, and says one for what follows.
type child struct{ call, wait core.Call }

func (c *child) step(t core.Turn) bool {
	if _, ok := c.call.Await(t, core.Delete(core.Obj{})); !ok {
		return false
	}
	core.AtStep(&t, readBeside)
	_, ok := c.wait.Await(t, core.Wait(0))
	return ok
}
`

func TestRead(t *testing.T) {
	tier.Long(t)
	list, err := Read(with(t, machine))
	if err != nil {
		t.Fatal(err)
	}
	want := `duty.registrarStep = readRow sendParts writeRow readBeside
duty.readBeside:wait auditor
duty.readRow:get auditor
duty.sendParts:copy-part auditor
duty.sendParts:upload-part auditor
duty.writeRow:delete auditor
duty.writeRow:txn auditor
`
	if got := list.String(); !strings.HasSuffix(got, want) || strings.Count(got, "\n") != strings.Count(want, "\n")+3 {
		t.Errorf("%s", got)
	}
	again, err := boundaries.ParseList(list.String())
	if err != nil || again.String() != list.String() || again.Boundaries[0].Op != list.Boundaries[0].Op {
		t.Errorf("%v, %v", again, err)
	}
}

// Whatever would leave a gap in the list is refused, by what it is.
//
// Spec I2.
func TestReadRefuses(t *testing.T) {
	for what, edit := range map[string][3]string{
		"a machine that does not tell":     {"switch core.AtStep(&t, m.step) {", "switch m.step {", "switch core.AtStep(&t, m.step)"},
		"what is sent in no step":          {"for {\n\t\tswitch", "m.call.Await(t, core.Get(``))\n\tfor {\n\t\tswitch", "[get] in no step"},
		"what is sent beside the cases":    {"sendParts\n\t\tcase sendParts", "sendParts\n\t\tdefault:\n\t\t\tm.call.Await(t, core.Get(``))\n\t\tcase sendParts", "beside the cases"},
		"an operation of an unknown kind":  {"core.Get(string(key))", "ops[0]", "does not say of which kind"},
		"one that returns what it is told": {"core.Get(string(key))", "same(core.Get(``))", "does not say of which kind"},
		"an Await that is kept":            {"m.step = writeRow", "kept := m.call.Await\n\t\t\tkept(t, core.Get(``))", "Await is kept as a value"},
		"a helper that is kept":            {"m.step = writeRow", "kept := m.commit\n\t\t\tkept(t, nil)", "commit is kept as a value"},
		"a machine that sends by itself":   {"m.step = writeRow", "t.Effects = nil", "touches its exchange: t.Effects"},
		"a machine of no process":          {"registrar struct", "loner struct", "is sent by no process of any role"},
		"what does not compile":            {"m.step = writeRow", "m.step = nothing", "undefined: nothing"},
	} {
		text := strings.Replace(machine, edit[0], edit[1], 1)
		if what == "a machine of no process" {
			text = strings.ReplaceAll(strings.ReplaceAll(machine, "registrar)", "loner)"), edit[0], edit[1])
		}
		text += "\nvar ops []core.Op\n\nfunc same(op core.Op) core.Op { return op }\n"
		if list, err := Read(with(t, text)); !errors.Is(err, ErrSource) || !strings.Contains(err.Error(), edit[2]) || len(list.Boundaries) > 0 {
			t.Errorf("%s: %v, %v", what, list, err)
		}
	}
}
