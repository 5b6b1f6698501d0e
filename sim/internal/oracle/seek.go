package oracle

import (
	"slices"

	"nova/core/keys"
	"nova/core/law"
	"nova/core/serve"
	"nova/internal/model"
)

// Sought judges the answer to a seek by time. It must skip no record that the reader wants, and
// stop short of the model's chunk only where absorbed records end or a footer is unavailable.
func (c *Call) Sought(id, timestamp uint64, m *serve.Seek) {
	if m.Reason != serve.None {
		if !c.mayRefuse(id, m.Reason) {
			c.wrong(law.Reader, "a seek in stream %d fails without cause: %s", id, m.Reason)
		}
		return
	}
	st := c.stream(id)
	want := st.Tail().Next
	if i := slices.IndexFunc(st.Entries(), func(e model.Entry) bool { return e.After.Timestamp >= timestamp }); i >= 0 {
		want = st.Entries()[i].Before.Next
	}
	ok := c.wasLive(id) && c.ever(keys.Trim(id), func(val string) bool { return number(val) <= m.SeqNum })
	switch {
	case m.SeqNum > want:
		ok = ok && c.ever(keys.Trim(id), func(val string) bool { return number(val) >= m.SeqNum })
	case m.SeqNum < want:
		atEnd := c.ever(keys.Writer(id), func(val string) bool { return writer(val).End <= m.SeqNum })
		ok = ok && (atEnd || st.isWrittenOff(m.SeqNum) || c.metFailure() || c.metDamage() || c.metHarmAt(id, m.SeqNum) || c.wasPaused())
	}
	if !ok {
		c.wrong(law.Acked, "a seek of timestamp %d in stream %d gives %d; the model's chunk begins at %d", timestamp, id, m.SeqNum, want)
	}
}
