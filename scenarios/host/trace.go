package host

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/s2"
	"nova/sim/world"
)

// A run explains itself in two ways. Its trace has a line for each operation, request, answer and fault.
// A failure that concerns a stream ends with that stream's history. The lock of the stores guards both.

// clock is the form of a time in traces and failures.
const clock = "04:05.000"

// printable escapes control characters, and bytes that are not UTF-8.
func printable(text string) string {
	quoted := strconv.Quote(text)
	return strings.NewReplacer(`\"`, `"`, `\\`, `\`).Replace(quoted[1 : len(quoted)-1])
}

func (l *faultLog) writeTrace(line string) {
	if l.trace == nil {
		return
	}
	if _, err := fmt.Fprintln(l.trace, time.Now().Format(clock+"000000"), printable(line)); err != nil {
		panic(fmt.Errorf("write the trace: %w", err))
	}
}

// note traces an operation. Its sum covers all of the operation and the reply.
func (s *stores) note(op *core.Op, at world.When, r *core.Reply) {
	if s.faults.trace != nil {
		sum := crc32.ChecksumIEEE(fmt.Appendf(nil, "%#v %#v %#v", *op, at, *r))
		s.faults.writeTrace(fmt.Sprintf("%s: %v: %v %08x", s.caller(), op, r.Outcome, sum))
	}
}

// caller names the process whose operation is landing.
func (s *stores) caller() string {
	if p, ok := s.Caller.(*process); ok {
		return p.name
	}
	return "the cache or the test"
}

// event is an entry in the history of a stream's name.
type event struct {
	at      time.Time
	what    string
	lasting bool // it is a change of the stream's settings or watermark, which explains answers long after it
}

func (s *stores) remember(nameKey string, e event) {
	e.at = time.Now()
	s.faults.writeTrace(e.what)
	s.histories[nameKey] = append(s.histories[nameKey], e)
}

// noteAnswer enters an answer, or one part of it. Sessions have many.
func (x *exchange) noteAnswer(answer string) {
	x.noted = true
	what := fmt.Sprintf("%s: %s, sent at %s: %s", x.user.name, x.what, x.began.Format(clock), answer)
	x.user.r.s.remember(keys.Name(x.basin, x.name), event{what: what})
}

// noteStatus enters an answer of which the judges have said nothing yet.
func (x *exchange) noteStatus() {
	if !x.noted {
		x.noteAnswer(fmt.Sprintf("status %d %.200s", x.status, cmp.Or(errorText(x.err), string(x.text))))
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// noteStreamRow enters a write of a stream's descriptor or watermark.
func (l *ledger) noteStreamRow(c *world.Change) {
	var what string
	id, err := keys.ParseStream(c.Key)
	if err == nil {
		what = fmt.Sprintf("writes the descriptor of stream %d: %+v", id, l.descriptor(id))
	} else if id, err = keys.ParseTrim(c.Key); err == nil {
		watermark, _ := format.DecodeNumber(c.Val) // The invariants judge the encoding.
		what = fmt.Sprintf("trims stream %d to %d", id, watermark)
	} else {
		return
	}
	l.s.remember(l.nameKeyOf(id), event{what: l.s.caller() + " " + what, lasting: true})
}

func (l *ledger) nameKeyOf(stream uint64) string {
	d := l.descriptor(stream)
	return keys.Name(d.Bucket, d.Name)
}

// A history shows so many of the last answers, changes and faults.
const shownAnswers, shownChanges, shownFaults = 12, 5, 6

// sayOf is say for a failure that concerns a stream at a time. The first failure of a run gets the history until then.
func (s *stores) sayOf(nameKey string, until time.Time, what string) {
	if len(s.breach) > 0 {
		s.say(what)
		return
	}
	shown, room := s.faults.before(until), map[bool]int{false: shownAnswers, true: shownChanges}
	for _, e := range slices.Backward(s.histories[nameKey]) {
		if !e.at.After(until) && room[e.lasting] > 0 {
			room[e.lasting]--
			shown = slices.Insert(shown, 0, e)
		}
	}
	slices.SortStableFunc(shown, func(a, b event) int { return a.at.Compare(b.at) })
	s.say(what)
	s.breach[0] += "\nThe last answers and changes of " + printable(nameKey) + ", and the last faults:"
	for _, e := range shown {
		s.breach[0] += fmt.Sprintf("\n  %s %.400s", e.at.Format(clock), printable(e.what))
	}
}

// fail reports a wrong answer.
func (x *exchange) fail(why string) {
	x.noteStatus()
	x.user.r.s.sayOf(keys.Name(x.basin, x.name), time.Now(), x.what+": "+why)
}

// before returns the last faults that began until a time.
func (l *faultLog) before(until time.Time) (last []event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, i := range slices.Backward(l.records) {
		if !i.from.After(until) && len(last) < shownFaults {
			last = append(last, event{at: i.from, what: i.describe()})
		}
	}
	return last
}

func (i *injection) describe() string {
	what := fmt.Sprint("fault: ", i.fault, " ", i.touched)
	if len(i.seenBy) > 0 && i.seenBy[0] != nil {
		what += ", at " + i.seenBy[0].name
	}
	return what
}

// describe says what a read has brought.
func (d *reading) describe() string {
	what := fmt.Sprint(len(d.records), " records")
	if n := len(d.records); n > 0 && d.media != s2.Text {
		what += fmt.Sprint(", ", d.records[0].SeqNum, " to ", d.records[n-1].SeqNum)
	}
	if n := len(d.tails); n > 0 {
		what += fmt.Sprint(", tail ", d.tails[n-1].SeqNum)
	}
	return what + " " + errorText(d.err)
}

// commands lists a batch's trims and fences.
func (b *sentBatch) commands() (text string) {
	for _, r := range b.Records {
		if c, ok := r.Command(); ok && c.Name == s2.Fence {
			text += fmt.Sprintf(", with the fence %q", c.Token)
		} else if ok {
			text += fmt.Sprint(", with a trim to ", c.First)
		}
	}
	return text
}
