package status

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"nova/core"
	"nova/core/admin"
	"nova/core/keys"
	"nova/internal/human"
	"nova/prod/auditlog"
	"nova/prod/auditor"
	"nova/prod/s2"
	"nova/prod/store"
)

// Explanation is what is known of one thing: whether it is wanted, since when it is not, and
// when it goes.
type Explanation struct {
	Kind  string `json:"kind"` // basin, stream, record, slot, object, star or marker
	Name  string `json:"name"`
	State string `json:"state"` // in a few words
	Facts []Fact `json:"facts"` // the evidence, and what comes next
	Found bool   `json:"found"` // it exists, or the auditors' audit logs tell of it
	Life  *Life  `json:"life,omitempty"`

	Erasure *s2.Erasure `json:"erasure,omitempty"` // only for a question about one
}

// nouns are the words for people, for those values of Explanation.Kind that are the specification's.
var nouns = map[string]string{"slot": "shared object", "star": "server", "marker": "task", unknownKind: "stream, server or object"}

// unknownKind is the kind of a name that matches nothing.
const unknownKind = "stream, star or object"

// Noun is the kind in a text for people.
func (e Explanation) Noun() string { return cmp.Or(nouns[e.Kind], e.Kind) }

// Fact is one piece of evidence. At is when it became true, or will; 0: no time is known.
type Fact struct {
	At   core.Ms `json:"time_ms,omitempty"`
	Text string  `json:"text"`
}

// tell adds a fact.
func (e *Explanation) tell(at core.Ms, format string, args ...any) {
	e.Facts = append(e.Facts, Fact{at, fmt.Sprintf(format, args...)})
}

// is says that the thing exists, and in which state. The first state that is told stays.
func (e *Explanation) is(format string, args ...any) {
	e.State, e.Found = cmp.Or(e.State, fmt.Sprintf(format, args...)), true
}

// order puts the facts in the order of their times, in seconds: stores tell no shorter ones. A fact
// without a time stays behind the one that it was told after.
func (e *Explanation) order() {
	times := make([]core.Ms, len(e.Facts))
	order := make([]int, len(e.Facts))
	for i, f := range e.Facts {
		order[i], times[i] = i, f.At
		if f.At == 0 && i > 0 {
			times[i] = times[i-1]
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(times[a]/1000, times[b]/1000) })
	facts := make([]Fact, len(order))
	for to, from := range order {
		facts[to] = e.Facts[from]
	}
	e.Facts = facts
}

// Why explains a basin, a stream (bucket/stream), a record (bucket/stream@number), an object's key, a
// star, or a marker.
func (o *Overview) Why(ctx context.Context, what string) (Explanation, error) {
	e, err := o.why(ctx, what)
	if err == nil {
		err = o.tellCopies(ctx, &e, o.ownKey(what))
	}
	if err == nil {
		err = o.tellDelayed(ctx, &e)
	}
	e.order()
	if err != nil || !e.Found {
		return e, err
	}
	pauses, err := auditor.Pauses(ctx, o.Metadata)
	for _, line := range pausesOf(pauses) {
		e.tell(0, "%s", line)
	}
	if err == nil {
		err = o.tellObjections(ctx, &e)
	}
	return e, err
}

func (o *Overview) why(ctx context.Context, what string) (Explanation, error) {
	key := o.ownKey(what)
	if id, rest, _ := strings.Cut(what, "/"); rest != key && isClusterID(id) && isObject(rest) {
		return Explanation{Kind: "object", Name: what, State: "another cluster's, which shares the bucket: never delete it", Found: true}, nil
	}
	if key != what && strings.HasPrefix(key, store.Reserved) {
		return Explanation{Kind: "object", Name: what, State: "in use by the cluster itself: never delete it", Found: true}, nil
	}
	if star, epoch, slot, err := keys.ParseSlot(key); err == nil {
		return o.whySlot(ctx, star, epoch, slot)
	}
	if k, err := keys.ParseSettled(key); err == nil {
		return o.whySettled(ctx, k)
	}
	for _, prefix := range []string{"due/", "sched/", "park/"} {
		if strings.HasPrefix(what, prefix) {
			return o.whyMarker(ctx, what)
		}
	}
	if e, err := o.whyStream(ctx, what); err != nil || e.Found {
		return e, err
	}
	if i := strings.LastIndexByte(what, '@'); i > 0 {
		if seq, err := human.ParseUint(what[i+1:]); err == nil {
			return o.whyRecord(ctx, what[:i], seq)
		}
	}
	if e, err := o.whyStar(ctx, what); err != nil || e.Found {
		return e, err
	}
	if e, err := o.whyBasin(ctx, what); err != nil || e.Found {
		return e, err
	}
	if l, err := admin.ParseLoss(what); err == nil {
		return o.whySlot(ctx, l.Star, l.Epoch, l.From)
	}
	return o.whyGoneStream(ctx, what)
}

// ownKey is an object's key as the core has it. People may copy it with the bucket and the
// cluster's id before it.
func (o *Overview) ownKey(what string) string {
	if _, key, found := strings.Cut(what, o.Identity().ID+"/"); found {
		return key
	}
	return what
}

func isObject(key string) bool {
	_, _, _, slot := keys.ParseSlot(key)
	_, settled := keys.ParseSettled(key)
	return slot == nil || settled == nil || strings.HasPrefix(key, store.Reserved)
}

// isClusterID reports whether a word looks like the id of a cluster.
func isClusterID(word string) bool {
	id, err := hex.DecodeString(word)
	return err == nil && len(id) == 16
}

// value reads one row.
func (o *Overview) value(ctx context.Context, key string) (r core.Row, found bool, err error) {
	_, err = o.Rows(ctx, 0, key, key+"\x00", func(row core.Row) error { r, found = row, true; return nil })
	return r, found, err
}

// decoded reads one row, and decodes it.
func decoded[T any](ctx context.Context, o *Overview, key string, decode func(string) (T, error)) (v T, found bool, err error) {
	r, found, err := o.value(ctx, key)
	if err != nil || !found {
		return v, false, err
	}
	if v, err = decode(r.Val); err != nil {
		return v, true, fmt.Errorf("row %s: %w: %s says more", key, err, o.Spell.Command("nova verify"))
	}
	return v, true, nil
}

// reasons says why each duty deletes.
var reasons = [keys.Queues]string{
	keys.Settle:    "a server had begun to write it, and stopped before it acknowledged any of it: no record was lost",
	keys.Reap:      "no stream needed it any more, at two checks that were one undo window apart",
	keys.TrimCheck: "all of its records had been compacted, at least one undo window before",
	keys.Orphan:    "it was written, and never came into use",
	keys.Teardown:  "the stream had been deleted",
}

// reasonOf is why a duty deletes.
func reasonOf(duty string) string {
	q, _ := auditlog.ParseQueue(duty)
	return cmp.Or(reasons[q], abouts[q])
}

// tellDeletion looks in the auditors' audit logs for the deletion of an object.
func (o *Overview) tellDeletion(ctx context.Context, e *Explanation, key string) error {
	all, begins, err := auditlog.Deleted(ctx, o.Meta, 0)
	if err != nil {
		return err
	}
	for i := range all {
		for _, r := range all[i].Keys {
			if r.Has(key) {
				e.is("deleted")
				e.tell(all[i].At, "deleted by the background job %s of auditor %s: %s", all[i].Duty, all[i].Auditor, reasonOf(all[i].Duty))
				return nil
			}
		}
	}
	tellReach(e, begins)
	return nil
}

// tellReach says how far back the diaries reach.
func tellReach(e *Explanation, begins core.Ms) {
	if begins == 0 {
		e.tell(0, "the auditors' audit logs have no deletion")
		return
	}
	e.tell(begins, "the auditors' audit logs reach back to here, and do not name it")
}

// Print writes the explanation for people.
func (e *Explanation) Print(to io.Writer) error {
	_, _ = fmt.Fprintf(to, "%s %s: %s\n", e.Noun(), human.Quote(e.Name), human.EscapeLine(e.State))
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	for _, f := range e.Facts {
		at := ""
		if f.At > 0 {
			at = human.Moment(f.At).String()
		}
		_, _ = fmt.Fprintf(w, "  %s\t%s\n", at, human.EscapeLine(f.Text))
	}
	return w.Flush()
}
