package guard

import (
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

func TestAnObjectionToACursorGivesItsReason(t *testing.T) {
	key, cursors := keys.ChainTrim("s", 1), format.ChainTrim{}.Encode()
	put, asRead := core.Put(key, cursors), core.If(core.Version{Key: key, Rev: 3})
	for want, writes := range map[string][]core.Write{
		"is replaced, and not compared":          {put},
		"is compared with revision 2":            {core.If(core.Version{Key: key, Rev: 2}), put},
		"has not read " + keys.ChainHead("s", 1): {asRead, put},
		"is deleted":                             {asRead, core.Del(key)},
	} {
		r, at, op := newRig(t, Options{}), core.Path{}.Then(core.Branch(keys.TrimCheck)).Then(0), core.Txn(writes...)
		r.read(at, core.Get(key), core.Reply{Rev: 3, Val: cursors})
		if o := r.Sent(r.now, at, &op); o == nil || !strings.Contains(o.Why, want) {
			t.Errorf("the objection is %v, and should say that it %s", o, want)
		}
	}
}
