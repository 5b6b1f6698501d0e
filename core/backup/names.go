package backup

import (
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// The change log is a chain, in which a lost object leaves a hole that a restore can see.
//
// Invariant: a change that a log object lacks, and that is older than its stamp, is in an object that it names,
// directly or through the names in that object.
//  1. The transaction that deletes a copy also puts the name of the log object that holds it.
//  2. Each flush writes the names that it reads to its own object.
//  3. A name is deleted only by such a transaction, and only if its object has that name.
//
// So an object without a change is never named, and nobody misses it. Only the newest objects have no later one
// to name them. Slots do that: see Gate.NameLog.

// namesPerClear is how many names one flush deletes at most. It adds only one.
const namesPerClear = 15

// nameIn returns the name that a row under keys.ChangePrefix holds, unless it is a copy.
func nameIn(row core.Row) (name format.LogName, ok bool) {
	key := strings.TrimPrefix(row.Key, keys.ChangePrefix)
	if !strings.HasPrefix(key, keys.LogsPrefix) {
		return name, false
	}
	at, _ := format.DecodeNumber(row.Val) // 0 is an unknown time.
	return format.LogName{Key: key, At: core.Ms(at)}, true
}

func (f *Flush) putOwnName() core.Write {
	at := f.own.At
	if f.repeated {
		at = 0
	}
	return core.Put(keys.ChangePrefix+f.own.Key, format.EncodeNumber(uint64(at)))
}

// deleteNames needs no compare: a name that was put again is still in the flush's object.
func (f *Flush) deleteNames() (writes []core.Write) {
	for _, name := range f.names[:min(len(f.names), namesPerClear)] {
		writes = append(writes, core.Del(keys.ChangePrefix+name.Key))
	}
	return writes
}

// newest returns the key of the newest log object with a change that a logged flush knows of, or "".
func (f *Flush) newest() string {
	switch {
	case f.stamp.Rev != 0 && len(f.rows) > 0:
		return f.own.Key
	case len(f.names) > 0:
		return f.names[len(f.names)-1].Key
	}
	return ""
}

// NameLog adds the newest log object with a change to the reply that hands a request to a machine. A star
// writes that name to its next slots.
func (g *Gate) NameLog(op *core.Op, reply *core.Reply) {
	isRequest := op.Kind == core.KTake && op.Key != core.FloorQueue && reply.Outcome == core.OK
	if isRequest && g.newest != "" {
		reply.Items = []core.Item{{Key: g.newest}}
	}
}
