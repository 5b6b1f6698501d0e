package driver

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/keys"
	"nova/internal/sizes"
)

// joinedBytes bounds the keys and values of transactions that are sent as one.
const joinedBytes = 256 << 10

// txnGroup is transactions whose union does what they would do one after another, in any order,
// except that their rows share a revision.
//
// No two members name the same key, unless both do the same with it and that isShareable.
//
// The requests of retention, of teardown, of settle rewrites and of a star's deletions of empty streams
// wait 3 ms for each other (prod/driver/joined.go). Up to 128 reads or 64 scans share a request.
// Independent transactions are sent as one, with the compares and writes of all. If that conflicts or is
// refused, each half is sent again. Any other outcome is that of every member. Transactions that only
// delete are kept apart, because a full etcd accepts them. At a nearly full etcd, one that deletes refs
// waits once, before it joins others.
//
// A shared revision is safe for each use of revisions:
//
//   - compares: A revision is compared only with that of the same key, and every write still raises it.
//   - incarnations: They are the revisions of intents, and tell apart the objects of one stream. No two
//     members write intents of the same stream.
//   - the floor: A backup reads one revision, so it has all members or none. A reap-check is never
//     older than the loss of its ref.
//   - stamps: The gate adds copies and stamp to each member before they are joined, and holds each
//     reply until the log covers the revision.
//   - notices: A reader only asks whether a group's revision has changed, and it changes together with
//     the descriptors.
type txnGroup struct {
	members []waitingOp
	uses    map[keyUse]core.Write
	intents []uint64 // the streams whose intents are put
	puts    bool     // either all members put or none: a full etcd still takes deletes

	compares, writes, bytes int
}

// keyUse is a key, as it is compared or as it is written.
type keyUse struct {
	key      string
	compared bool
}

func useOf(w core.Write) keyUse { return keyUse{w.Version.Key, w.Verb == core.VIf} }

// isShareable holds for a compare, and for the put of a row that only shows by its revision that
// something has changed, as the stamp and the notices do.
func isShareable(w core.Write) bool {
	return w.Verb == core.VIf || w.Verb == core.VPut && w.Val == ""
}

func isPut(w core.Write) bool { return w.Verb == core.VPut }

func goesAlone(w core.Write) bool { return w.Verb == core.VDelRange || w.Verb == core.VPutLeased }

// streamOfIntent returns the stream whose intent a write puts, if it puts one.
func streamOfIntent(w core.Write) (stream uint64, ok bool) {
	if !isPut(w) || !strings.HasPrefix(w.Version.Key, "due/orphan/") {
		return 0, false
	}
	due, _ := keys.ParseDue(w.Version.Key) // Keys that do not parse count as one stream.
	object, _ := keys.ParseSettled(due.Object)
	return object.Stream, true
}

// independent divides transactions into batches that can each be sent as one.
func independent(all []waitingOp) (batches [][]waitingOp) {
	var groups []*txnGroup
	for _, w := range all {
		txn := w.op.Txn
		if slices.ContainsFunc(txn, goesAlone) {
			batches = append(batches, []waitingOp{w})
			continue
		}
		i := slices.IndexFunc(groups, func(g *txnGroup) bool { return g.takes(txn) })
		if i < 0 {
			i = len(groups)
			groups = append(groups, &txnGroup{uses: map[keyUse]core.Write{}, puts: slices.ContainsFunc(txn, isPut)})
		}
		groups[i].add(w)
	}
	for _, g := range groups {
		batches = append(batches, g.members)
	}
	return batches
}

func (g *txnGroup) takes(txn []core.Write) bool {
	full := max(g.compares, g.writes)+len(txn) > core.TxnOps
	if full || g.puts != slices.ContainsFunc(txn, isPut) {
		return false
	}
	bytes := g.bytes
	for _, w := range txn {
		use := useOf(w)
		if _, depends := g.uses[keyUse{use.key, !use.compared}]; depends {
			return false
		}
		if other, used := g.uses[use]; used && (other != w || !isShareable(w)) {
			return false
		}
		if stream, ok := streamOfIntent(w); ok && slices.Contains(g.intents, stream) {
			return false
		}
		bytes += len(use.key) + len(w.Val)
	}
	return bytes <= sizes.Limit(joinedBytes, 1<<10)
}

func (g *txnGroup) add(member waitingOp) {
	g.members = append(g.members, member)
	for _, w := range member.op.Txn {
		use := useOf(w)
		if _, used := g.uses[use]; used {
			continue
		}
		g.uses[use] = w
		if stream, ok := streamOfIntent(w); ok {
			g.intents = append(g.intents, stream)
		}
		g.bytes += len(use.key) + len(w.Val)
		if use.compared {
			g.compares++
		} else {
			g.writes++
		}
	}
}

// unionOf returns the one transaction for some members of a group.
func unionOf(batch []waitingOp) core.Op {
	if len(batch) == 1 {
		return *batch[0].op
	}
	var union []core.Write
	shared := map[keyUse]bool{}
	for _, member := range batch {
		for _, w := range member.op.Txn {
			if shared[useOf(w)] {
				continue
			}
			shared[useOf(w)] = isShareable(w)
			union = append(union, w)
		}
	}
	return core.Txn(union...)
}
