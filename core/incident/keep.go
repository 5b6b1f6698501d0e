package incident

import (
	"fmt"
	"strings"

	"nova/core"
	"nova/core/guard"
	"nova/core/keys"
)

const (
	// Prefix begins the keys of the files. They sort by time.
	Prefix = keys.OwnPrefix + "incident/"
	// Kept is how many files a cluster keeps. Auditors that write at the same moment can exceed it
	// until the next one writes.
	Kept = 16
	// every is the least time between two files of an auditor for one queue and rule.
	every = core.Ms(3_600_000)
)

// Name returns the name of an objection's file.
func Name(o *guard.Objection) string {
	queue, _, _ := strings.Cut(o.Job, " ")
	return fmt.Sprintf("%013d-%s-%d.incident", o.At, queue, o.Rule)
}

// List lists the files, the oldest first.
func List(e *core.Env) core.Op { return core.List(e.Stores.Home(core.Standard), Prefix, "", 1000) }

// Object is where a file is.
func Object(e *core.Env, name string) core.Obj {
	return core.Obj{Store: e.Stores.Home(core.Standard), Key: Prefix + name}
}

// Written is the last file that an auditor has written for each queue and rule. One bug meets many
// markers, and one file of it is enough.
type Written map[kind]written

type kind struct {
	branch core.Branch
	rule   guard.Rule
}

type written struct {
	name string
	at   core.Ms
}

func kindOf(o *guard.Objection) kind { return kind{o.Effect.Path.Branch(0), o.Rule} }

// Add notes that the file of an objection is written.
func (w Written) Add(o *guard.Objection) { w[kindOf(o)] = written{Name(o), o.At} }

// Wants reports whether an objection is to get a file.
func (w Written) Wants(o *guard.Objection) bool {
	last, known := w[kindOf(o)]
	return o.Evidence != nil && (!known || o.At >= last.at+every || o.At < last.at)
}

// NameFor returns the name of the last file that is like an objection's, or "".
func (w Written) NameFor(o *guard.Objection) string { return w[kindOf(o)].name }

// Keep writes a file. It first deletes the oldest ones, so that no failure adds to their number.
//
// Done: the file exists. Again: the store has failed.
type Keep struct {
	step    keepStep
	call    core.Call
	surplus []core.Item // that are left to delete; immutable
}

type keepStep uint8

const (
	keepListFiles keepStep = iota
	keepDeleteOldest
	keepWriteFile
)

// Step writes the bytes of a file under a name.
func (k *Keep) Step(t core.Turn, e *core.Env, name, text string) core.Verdict {
	for {
		switch core.AtStep(&t, k.step) {
		case keepListFiles:
			reply, answered := k.call.Await(t, List(e))
			if v := verdictOf(reply, answered); v != core.Done {
				return v
			}
			k.surplus, k.step = reply.Items[:max(len(reply.Items)+1-Kept, 0)], keepDeleteOldest
		case keepDeleteOldest:
			if len(k.surplus) == 0 {
				k.step = keepWriteFile
				continue
			}
			reply, answered := k.call.Await(t, core.Delete(Object(e, strings.TrimPrefix(k.surplus[0].Key, Prefix))))
			if v := verdictOf(reply, answered); v != core.Done {
				return v
			}
			k.surplus = k.surplus[1:]
		case keepWriteFile:
			reply, answered := k.call.Await(t, core.Create(Object(e, name), core.LiteralBody(text), e.Dials.NotAfter(t.Now)))
			return verdictOf(reply, answered)
		}
	}
}

func verdictOf(r *core.Reply, answered bool) core.Verdict {
	switch {
	case !answered:
		return core.Working
	case r.Outcome == core.OK || r.Outcome == core.Exists:
		return core.Done
	}
	return core.Again
}
