package backup

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// The value of a row's copy is copyDeleted, or copyPut and the row's value.
const (
	copyPut     = "+"
	copyDeleted = "-"
)

// stampCopy exists for as long as the newest stamp is not known to be logged.
const stampCopy = keys.ChangePrefix + keys.StampKey

// Change is one entry of the change log: a row as a transaction left it.
type Change struct {
	core.Row
	Deleted bool
}

// ChangeOf returns the change that a row of a log object records. The stamp's copy records none.
func ChangeOf(row core.Row) (c Change, ok bool) {
	key, copied := strings.CutPrefix(row.Key, keys.ChangePrefix)
	val, put := strings.CutPrefix(row.Val, copyPut)
	c = Change{Row: core.Row{Version: core.Version{Key: key, Rev: row.Rev}, Val: val}, Deleted: !put}
	return c, copied && (put || val == copyDeleted)
}

func kindOf(key string) string {
	kind, _, _ := strings.Cut(key, "/")
	return kind
}

// Kept reports whether a backup has the row. Leased rows would live for ever after a restore, and
// the rows of the log and of a running restore mean nothing in another generation.
func Kept(key string) bool {
	switch kindOf(key) {
	case "star", "auditor", "lease", "diary", "change", keys.StampKey, keys.RestoringKey:
		return false
	}
	return true
}

// isSetting reports whether a restore needs both the puts and the deletes of a row.
func isSetting(key string) bool {
	kind := kindOf(key)
	return kind == "basin" || kind == "token" || kind == keys.ClusterKey
}

// isLogged reports whether a restore needs a put of this value.
func isLogged(key, val string) bool {
	switch kindOf(key) {
	case "stream":
		return true
	case "chain":
		return strings.HasSuffix(key, "/"+keys.PartConst) || isCut(key, val)
	}
	return isSetting(key)
}

func isHead(key string) bool {
	return kindOf(key) == "chain" && strings.HasSuffix(key, "/"+keys.PartHead)
}

// isCut reports whether a row is a head with a published cut. A settler may have adopted a slot
// that another would call dead, and the star may have submitted a dead slot's records again.
func isCut(key, val string) bool {
	if !isHead(key) {
		return false
	}
	head, err := format.DecodeChainHead(val)
	return err == nil && head.State == format.ChainCut
}

// isAnnounce reports whether a row is an intent under which an object may be written.
func isAnnounce(key, val string) bool {
	if !strings.HasPrefix(key, "due/orphan/") {
		return false
	}
	intent, err := format.DecodeIntent(val)
	return err == nil && !intent.Condemned
}

// Announces reports whether an operation announces an output.
func Announces(op *core.Op) bool {
	return slices.ContainsFunc(op.Txn, func(w core.Write) bool { return w.Verb == core.VPut && isAnnounce(w.Version.Key, w.Val) })
}

// mustBeLogged reports whether a machine may see a row only once its transaction is in the log.
func mustBeLogged(key, val string) bool {
	return key == keys.StampKey || kindOf(key) == "name" || isLogged(key, val) || isAnnounce(key, val)
}

func stamp() []core.Write { return []core.Write{core.Put(stampCopy, ""), core.Put(keys.StampKey, "")} }

// Stamps reports whether a transaction writes the stamp.
func Stamps(txn []core.Write) bool { return slices.Contains(txn, core.Put(keys.StampKey, "")) }

// Amend adds to a transaction the copies of the rows that a restore needs, and the stamp. It
// reports whether it has added anything.
//
// The claim of a stream and the announce of an intent get the stamp alone. A restore does without
// them, but a metastore that was set back behind them must be refused: it would give out sequence
// numbers twice, or leak an object.
func Amend(txn []core.Write) (amended []core.Write, stamped bool) {
	var copies []core.Write
	var putsWriter, putsRef, announces bool
	trims := slices.Contains(txn, core.IfMissing(keys.ChangePrefix))
	for i := range txn {
		switch key, val := txn[i].Version.Key, txn[i].Val; {
		case txn[i].Verb == core.VDel && isSetting(key):
			copies = append(copies, core.Put(keys.ChangePrefix+key, copyDeleted))
		case txn[i].Verb != core.VPut:
		case isLogged(key, val) || trims && kindOf(key) == "trim":
			copies = append(copies, core.Put(keys.ChangePrefix+key, copyPut+val))
		default:
			putsWriter = putsWriter || kindOf(key) == "writer"
			putsRef = putsRef || kindOf(key) == "ref"
			announces = announces || isAnnounce(key, val)
		}
	}
	if claims := putsWriter && !putsRef; copies == nil && !claims && !announces {
		return txn, false
	}
	return slices.Concat(txn, copies, stamp()), true
}
