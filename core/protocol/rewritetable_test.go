package protocol

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/keys"
	"nova/internal/testkit/machinetest"
)

// stepName says where a rewrite stands, for the table.
func stepName(m *Rewrite, op *core.Op) string {
	if m.step == rewritePublishOutput && m.publish.step == publishSendParts && op.Kind == core.KGet {
		return "confirm the right"
	}
	switch m.step {
	case rewriteCommitOutput:
		return [...]string{"commit", "commit: look for the entry", "commit: read the intent"}[m.commit.step]
	case rewriteResolveIntent:
		return "resolve the intent"
	}
	if m.publish.step == publishAnnounce {
		return [...]string{"announce", "read the intent", "share the intent"}[m.publish.announceStep]
	}
	return [...]string{"read a footer", "", "confirm the right", "create",
		"begin an upload", "send a part", "complete", "read the tail", "read the footer behind it", "abort",
		"", "read the output back", "find the schedule row", "condemn the output"}[m.publish.step]
}

// TestRewriteTable is C5: every reply at every step, and what it leads to. The
// reply stands for a request that was not applied, unless it is "landed". None
// leads to a deletion, and the intent goes only where everything was answered.
//
// Spec R25: A rewrite resolves its intent only once a ref names the object
// Spec C5: A stat is answered by a timeout, a 403, a 408, a 500, a 503. None of them is "absent". A
// table: every reply of a bucket and the metastore × every duty → what it does.
// Spec C10: A commit timed out but was applied; its retry loses the compare to itself. Success,
// nothing cleaned up.
// Spec C13: Complete applied, reply lost, retry answers NoSuchUpload. Success. The same answer
// when the upload was aborted under it: failure, and it starts over. A 200 whose body is an error
// is a failure.
// Spec C11, G10, R3, R26, F7.
func TestRewriteTable(t *testing.T) {
	table := map[string]map[string][]string{} // step → outcome → ends
	for _, scene := range []string{"single", "multipart", "tail-fill", "adopted", "adopted multipart", "lost race", "aborted", "unsure", "shared meanwhile", "stale"} {
		for o := range core.Outcomes + 1 {
			if o == int(core.OK) {
				continue // the empty OK of a request that was not sent: no host says it
			}
			for k := 0; ; k++ {
				step, end := tableCase(t, scene, k, core.Outcome(o))
				if step == "" {
					break
				}
				name := "landed"
				if o < core.Outcomes {
					name = core.Outcome(o).String()
				}
				if table[step] == nil {
					table[step] = map[string][]string{}
				}
				if !slices.Contains(table[step][name], end) {
					table[step][name] = append(table[step][name], end)
				}
			}
		}
	}
	var b strings.Builder
	steps := make([]string, 0, len(table))
	for s := range table {
		steps = append(steps, s)
	}
	slices.Sort(steps)
	for _, s := range steps {
		fmt.Fprintf(&b, "%s\n", s)
		for o := 1; o <= core.Outcomes; o++ {
			name := "landed"
			if o < core.Outcomes {
				name = core.Outcome(o).String()
			}
			ends := table[s][name]
			slices.Sort(ends)
			fmt.Fprintf(&b, "\t%s: %s\n", name, strings.Join(ends, " | "))
		}
	}
	const golden = "testdata/rewrite.table"
	want, err := os.ReadFile(golden)
	if err != nil || string(want) != b.String() {
		if os.Getenv("NOVA_GOLDEN") != "" {
			if err := os.WriteFile(golden, []byte(b.String()), 0o644); err != nil {
				t.Fatal(err)
			}
			return
		}
		t.Errorf("the table has changed (NOVA_GOLDEN=1 writes it): %v\n%s", err, b.String())
	}
}

// tableCase runs a scene with reply o to its k-th effect, and says at which step
// that was and how it ended. Outcomes stands for a request that landed and whose
// reply was lost.
func tableCase(t *testing.T, scene string, k int, o core.Outcome) (step, end string) {
	r, m, v, a := tableScene(t, scene)
	r.Now += 5
	o2 := o
	landed := o == core.Outcome(core.Outcomes)
	if landed {
		o2 = core.Unknown
	}
	kind := core.KNone
	for n := 0; !a.Over(); n++ {
		e := a.Pending[0]
		machinetest.CheckDeletesAreCompared(t, e.Op.Txn, "sched/orphan/")
		rep := core.Reply{Outcome: o2}
		if n == k {
			step = stepName(m, &e.Op)
			kind = e.Op.Kind
		}
		if n != k || landed {
			got := a.Perform(e.Op)
			if n != k {
				rep = got
			}
		}
		r.Now++
		a.Deliver(0, rep)
	}
	switch scene {
	case "multipart", "tail-fill", "stale": // alone: its own upload goes whatever failed, unless it never heard of it
		if o2 != core.Unknown && step != "abort" && (step != "complete" || o2 != core.Absent) && len(r.Bucket("std").Uploads()) > 0 {
			t.Errorf("%s: %v at %q left its upload", scene, o2, step)
		}
	}
	end = v.String()
	if m.Fault != NoFault {
		end += " (" + m.Fault.String() + ")"
	}
	if a.Notes[core.NoteIntentResolved] > 0 {
		if end += ", resolved"; o2 == core.Unknown && kind >= core.KCreate {
			t.Errorf("%s: the intent went after %s was not answered", scene, kind)
		}
	}
	intent := m.Durable.Intent.Key
	if object := m.Durable.Obj.Key; m.Fault == OutputDamaged { // The intent is condemned.
		intent = keys.DueOrphan(keys.ShardOfObject(object, r.Dials.Shards), object)
	}
	if _, ok := r.Meta.Lookup(intent); !ok && m.Durable.Intent.Key != "" && *v != core.Done && kind != core.KTxn {
		t.Errorf("%s: no intent after %s was answered %v", scene, kind, o)
	}
	return step, end
}

func tableScene(t *testing.T, scene string) (*rig, *Rewrite, *core.Verdict, *machinetest.Process) {
	base, ok := map[string]string{"adopted": "single", "lost race": "multipart", "unsure": "single", "shared meanwhile": "single"}[scene]
	switch {
	case ok:
	case scenes[scene] != nil:
		base = scene
	default:
		base = "multipart"
	}
	r, _ := scenes[base](t)
	until := func(a *machinetest.Process, kind core.Kind) *machinetest.Process {
		for !a.Over() && a.Pending[0].Op.Kind != kind {
			a.Answer(0)
		}
		return a
	}
	last := core.KCreate
	if base == "multipart" {
		last = core.KComplete
	}
	switch scene {
	case "adopted", "adopted multipart":
		a, _, _ := r.rewrite("first", r.output())
		until(a, core.KTxn)
		a.Answer(0)
	case "lost race":
		a, _, _ := r.rewrite("first", r.output())
		until(a, core.KComplete)
		b, m, v := r.rewrite("second", r.output())
		until(b, core.KComplete)
		a.Answer(0)
		return r, m, v, b
	case "aborted":
		a, m, v := r.rewrite("first", r.output())
		until(a, last)
		b := r.Bucket("std").Uploads()[0]
		r.Must(core.Abort(core.Obj{Store: "std", Key: b.Key}, b.ID))
		return r, m, v, a
	case "unsure":
		a, m, v := r.rewrite("first", r.output())
		until(a, last)
		a.Inject(0, machinetest.ReplyLost)
		return r, m, v, a
	case "shared meanwhile":
		a, m, v := r.rewrite("first", r.output())
		until(a, core.KTxn)
		a.Answer(0)
		until(a, core.KTxn) // about to commit
		b, _, _ := r.rewrite("second", r.output())
		for range 2 { // its announce, and its share
			until(b, core.KTxn)
			b.Answer(0)
		}
		return r, m, v, a
	case "stale":
		a, m, v := r.rewrite("first", r.output())
		for !a.Over() && a.Pending[0].Op.Kind != core.KUploadPart && a.Pending[0].Op.Kind != core.KCopyPart {
			a.Answer(0)
		}
		r.Now += r.Dials.Confirm
		return r, m, v, a
	}
	a, m, v := r.rewrite("only", r.output())
	return r, m, v, a
}

// TestRewriteConfirms: a right that is no longer fresh is confirmed before every
// mutation, and one that is lost sends nothing more but an abort.
//
// Spec G3.
func TestRewriteConfirms(t *testing.T) {
	for _, name := range []string{"single", "multipart", "tail-fill"} {
		for _, condemn := range []bool{false, true} {
			r, end := scenes[name](t)
			o := r.output()
			a, _, v := r.rewrite("a", o)
			confirms, gone := 0, false
			seen := map[core.Path]bool{}
			for n := 0; !a.Over(); n++ {
				for _, e := range a.Pending { // what was sent at this very time
					op := &e.Op
					if seen[e.Path] || !op.Mutates() || !op.IsStore() || op.Kind == core.KAbort {
						continue
					}
					if fresh := r.Now + r.Dials.Admission; op.Until > fresh || op.Until <= fresh-2*r.Dials.Confirm { // what was confirmed may have taken a while to answer
						t.Errorf("%s is sent at %d under a stale right", op, r.Now)
					}
					if gone {
						t.Errorf("sent without a right: %s", op)
					}
					seen[e.Path] = true
				}
				e := a.Pending[0]
				delete(seen, e.Path)
				if !e.Op.Mutates() && e.Op.Kind == core.KGet {
					confirms++
				}
				rep := a.Perform(e.Op)
				if e.Op.Kind != core.KGet {
					r.Now += r.Dials.Confirm
				}
				if condemn && n == len(o.Sources) && !gone { // every footer but the last has been read, or all
					derived := o.Key.Key()
					r.DeleteRow(keys.DueOrphan(keys.ShardOfObject(derived, r.Dials.Shards), derived))
					r.Unchecked = true // Nothing watches what is still in flight.
					gone = true
				}
				a.Deliver(0, rep)
			}
			switch {
			case condemn && *v != core.Again:
				t.Errorf("%s without its right: %v", name, *v)
			case condemn && len(r.Bucket("std").Uploads()) > 0:
				t.Errorf("%s left its upload", name)
			case !condemn && (*v != core.Done || confirms == 0):
				t.Errorf("%s: %v after %d confirmations", name, *v, confirms)
			case !condemn:
				r.checkCatalog(end)
			}
		}
	}
}

// TestRewriteLargeFooter: the footer of what stands may be longer than a tail.
func TestRewriteLargeFooter(t *testing.T) {
	r := newRig(t)
	r.Dials.OutputCap, r.Unchecked = 1<<20, true
	end := uint64(0)
	for i := range uint64(40) {
		end = r.putSpanRow(end, 100*i, slices.Repeat([]int64{1}, 40)...)
	}
	a, _, _ := r.rewrite("a", r.output())
	for !a.Over() && a.Notes[core.NotePublishMultipart] == 0 {
		a.Answer(0)
	}
	a.Dead = true
	r.Dials.OutputCap = 900 // this attempt sees fewer rows than the winner: it must not guess
	b, _, v := r.rewrite("b", r.output())
	r.runActors(inOrder, b)
	if *v != core.Again {
		t.Errorf("%v", *v)
	}
	r.Dials.OutputCap = 1 << 20
	r.settle()
	r.checkCatalog(end)
}
