package replay

import (
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/guard"
	"nova/core/incident"
	"nova/core/keys"
)

func TestAnIncidentIsPrintedWithItsEvidence(t *testing.T) {
	var f incident.File
	f.Objection.Effect.Op = core.Txn(core.Put(keys.Trim(17), format.EncodeNumber(3)))
	for i := range uint64(45) {
		read := guard.Exchange{Effect: core.Effect{Op: core.Get(keys.Trim(17))}, Reply: core.Reply{Rev: 8, Val: format.EncodeNumber(i)}}
		f.Objection.Evidence = append(f.Objection.Evidence, read)
	}
	var b strings.Builder
	if err := PrintIncident(&b, &f); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"the last 40 of the job's 45 requests", "decimal:\n    get trim/17 -> ok: 5 (revision 8)\n", "objected:\n    transaction\n      put  trim/17 = 3\n"} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("%q is not in:\n%s", want, &b)
		}
	}
}
