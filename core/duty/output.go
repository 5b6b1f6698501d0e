package duty

import (
	"nova/core"
	"nova/core/keys"
)

// BeginsOutput reports whether an auditor's read of a row begins an output of a rewrite. That is the read of the
// watermark, which both kinds of rewrite send once before each output's intent. A host may delay it without harm.
func BeginsOutput(at core.Path, key string) bool {
	from, end := keys.TrimsRange()
	q := keys.Queue(at.Branch(0))
	return (q == keys.Denorm || q == keys.GC) && from <= key && key < end
}
