package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/internal/model"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/prod/transfer"
)

// instant is the time of a recovery, with the span that clocks may take for it.
type instant struct {
	until        core.Ms
	began, ended time.Time
	// The rows of each topic may be as old as what clients were last told of them: a change is
	// dated when it is logged.
	windows map[*topic]window
}

// takeInstant returns a time that is about now.
func (r *run) takeInstant(topics []*topic) *instant {
	l, margin := r.told, time.Duration(2*r.dials.Skew+1)*time.Millisecond
	at := &instant{began: time.Now(), windows: map[*topic]window{}}
	r.s.locked(func() {
		for _, t := range topics {
			w := l.begin()
			w.fresh = min(w.fresh, l.toldOf[keys.Name(t.in(), t.name)], l.toldOf[keys.Stream(l.idOf(t))])
			at.windows[t] = w
		}
	})
	time.Sleep(margin)
	for at.until = now(); !r.claimInstant(at.until); at.until = now() {
		time.Sleep(time.Millisecond)
	}
	time.Sleep(margin)
	at.ended = time.Now()
	r.s.locked(func() {
		for _, t := range topics {
			at.windows[t] = l.end(at.windows[t])
		}
	})
	return at
}

// claimInstant reports whether no other recovery has a time. Two with the same source and time are one recovery with
// a new target, whose success ends both holds: undoAsTenant judges that.
func (r *run) claimInstant(until core.Ms) (free bool) {
	r.s.locked(func() { free, r.told.lastInstant = until != r.told.lastInstant, until })
	return free
}

// landedBackup is a backup, and when its first manifest has landed.
type landedBackup struct {
	keys.Backup
	at core.Ms
}

func (l *ledger) noteBackup(key string) {
	if b, err := keys.ParseManifest(key); err == nil {
		l.backups = append(l.backups, landedBackup{b, now()})
	}
}

// judgeOutside judges the refusal of a time. The last backup that had landed by then must stay until a later one
// is a whole window old, whatever restores there were.
func (l *ledger) judgeOutside(until core.Ms, d *core.Dials, refusal error) {
	var needed string
	for _, b := range l.backups {
		if b.at+d.Skew <= until {
			needed = max(needed, b.Manifest())
		}
	}
	replaces := func(b landedBackup) bool { return b.Manifest() > needed && b.Began <= now()+d.Skew-d.ReadGrace }
	if needed != "" && !slices.ContainsFunc(l.backups, replaces) {
		l.sayf("the time %d is within the undo window, and its recovery is refused: %v", until, refusal)
	}
}

// noteRecovered reports whether a chunk is a recovery's, and so repeats the batches of another stream. It may trim.
func (l *ledger) noteRecovered(f format.Chunk, bytes string) bool {
	d := l.descriptor(f.Stream)
	isCopy := isRecovered(d.Bucket, d.Name)
	if _, text, marked := strings.Cut(bytes, mark); d.Name == "" && marked { // The stream is of a metastore that the ledger does not follow.
		var id int
		_, _ = fmt.Sscanf(text, "%d>", &id) // noteSlot reports a wrong id.
		isCopy = id >= 1 && id <= len(l.batches) && slices.ContainsFunc(l.batches[id-1].places, func(p place) bool { return p.chunk.Stream != f.Stream })
	}
	if isCopy || d.Name == "" {
		l.asks(law.Ask{Stream: f.Stream, Trim: f.End()})
	}
	return isCopy
}

// result is a recovered stream, as a client sees it.
type result struct {
	records   []s2.SequencedRecord
	tail      *s2.Position // nil: the recovery has found no records, and created nothing
	token     string
	config    s2.StreamConfig
	encrypted bool
}

func (a *result) equal(b *result) bool { return reflect.DeepEqual(a, b) }

// readResult asks until the stars answer.
func (o *recoverer) readResult(name transfer.Name) (got *result, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
		if got, err = o.readOnce(ctx, name); err == nil || !isTransient(err) {
			break
		}
	}
	return got, err
}

func (o *recoverer) readOnce(ctx context.Context, name transfer.Name) (_ *result, err error) {
	got, s := &result{tail: &s2.Position{}}, o.api.Stream(name.Basin, name.Stream)
	if got.config, err = s.Config(ctx); err == nil {
		*got.tail, err = s.Tail(ctx)
	}
	if err != nil {
		return nil, err
	}
	for r, err := range s.Read(ctx, client.From(0)) {
		if err != nil {
			return nil, err
		}
		got.records = append(got.records, r)
	}
	trim := client.Record{Timestamp: new(uint64(0)), Record: s2.Command{Name: s2.Trim}.Record()} // Also a plain stream takes it with a key.
	_, err = s.Append(ctx, client.Batch{Records: []client.Record{trim}, Token: new("nobody's"), Match: client.At(1 << 60)})
	fenced, ok := errors.AsType[*client.Fenced](err)
	if !ok {
		return nil, err
	}
	got.token = fenced.Token
	o.r.s.locked(func() {
		l := o.r.told
		got.encrypted = l.descriptor(l.idOf(&topic{basin: name.Basin, name: name.Stream})).Cipher != format.Plain
		in, _ := l.s.world.Meta.Lookup(keys.Basin(name.Basin))
		if got.encrypted != (version{val: in.Val}.basinSettings()[streamCipher] != "") {
			l.drawn["POST /v1/streams nova_cipher"] = true
		}
	})
	return got, nil
}

// judgeResult judges what a recovery has made of a topic.
func (o *recoverer) judgeResult(x *undoOrder, t *topic) {
	name := x.to
	if name.Stream == "" {
		name.Stream = t.name
	}
	got, err := o.readResult(name)
	o.r.s.locked(func() {
		switch l := o.r.told; {
		case s2.HasCode(err, s2.CodeStreamNotFound) && x.from.Stream == "" && l.mayBeAbsent(t, x.at):
		case err != nil:
			l.sayf("the recovered stream %s cannot be read: %v", name, err)
		case got.config.RetentionPolicy.AgeSecs != 0 || got.config.DeleteOnEmpty != nil && got.config.DeleteOnEmpty.MinAgeSecs != 0:
			l.sayf("the recovered stream %s does not stay: %s", name, encodeJSON(got.config))
		default:
			l.expectPast(t, x.at, got)
		}
	})
}

// judgeNothingToRecover requires that each topic was absent or without records.
func (o *recoverer) judgeNothingToRecover(x *undoOrder, topics []*topic, refusal error) {
	o.r.s.locked(func() {
		for _, t := range topics {
			switch l := o.r.told; {
			case l.mayBeAbsent(t, x.at):
			case strings.Contains(refusal.Error(), "there was no "):
				l.sayf("%s existed, and its recovery is refused: %v", t.name, refusal)
			default:
				l.expectPast(t, x.at, &result{})
			}
		}
	})
}

func (l *ledger) mayBeAbsent(t *topic, at *instant) bool {
	return slices.ContainsFunc(l.during(keys.Name(t.in(), t.name), at.windows[t]), absent) ||
		slices.ContainsFunc(l.during(keys.Basin(t.in()), at.windows[t]), func(v version) bool { return absent(v) || isMarked(v) })
}

// expectPast leaves a result to the reference model. It must fit one of the streams that had the name.
func (l *ledger) expectPast(t *topic, at *instant, got *result) {
	names := slices.DeleteFunc(l.during(keys.Name(t.in(), t.name), at.windows[t]), absent)
	if len(names) == 0 {
		l.sayf("%s is recovered, and did not exist", t.name)
	}
	var misfits []error
	for _, name := range names {
		j := l.stream(name.streamID())
		j.answers = append(j.answers, answer{window: at.windows[t], what: "a recovery", judge: func(ref *reference, a answer) error {
			if err := got.judge(ref, a.window, at); err != nil {
				misfits = append(misfits, err)
			}
			if len(misfits) < len(names) {
				return nil
			}
			return errors.Join(misfits...)
		}})
	}
}

// judge requires all that clients knew of a stream at the time, and nothing that was sent later.
func (a *result) judge(ref *reference, w window, at *instant) error {
	states := ref.states(w)
	if len(states) == 0 {
		return errors.New("the model has no state for it")
	}
	ref.l.faults.allows(blurredInstant, len(states) > 1)
	least, most := states[0], states[len(states)-1]
	_, watermark := ref.l.watermarks(ref.id, w)
	overdue, expired := (&reading{began: at.began, ended: at.ended}).expiry(ref, w)
	gone, mayBeGone := max(least.Trim, overdue), max(most.Trim, watermark, expired)
	if a.tail == nil {
		a = &result{tail: &s2.Position{SeqNum: least.Next, Timestamp: least.Timestamp}, token: least.Token, encrypted: ref.l.descriptor(ref.id).Cipher != format.Plain}
		mayBeGone = ref.undecidedGone(mayBeGone, least.Next, w, at)
	}
	records := a.records
	if len(records) > 0 && records[0].SeqNum == 0 && mayBeGone > 0 && reflect.DeepEqual(records[0].Record, s2.Command{Name: s2.Fence, Token: a.token}.Record()) {
		records = records[1:] // A single number that is gone has the token.
	}
	first, inModel := a.tail.SeqNum-uint64(len(records)), a.tail.SeqNum <= most.Next
	for i := range records {
		got, seq := &records[i], first+uint64(i)
		if seq < most.Next && new(reading).same(got, &ref.records[seq]) {
			continue
		}
		if inModel = false; got.SeqNum != seq || seq < least.Next || !ref.l.faults.allows(undecidedPast, ref.hasUndecided(got, w)) {
			return fmt.Errorf("it has %v %.30q at %d, which the stream did not have by then", got.Position, got.Body, seq)
		}
	}
	if !inModel || len(records) == 0 {
		mayBeGone = ref.undecidedGone(mayBeGone, least.Next, w, at)
	}
	fits := func(s model.State) bool { return endOf(s) == *a.tail && s.Token == a.token }
	switch {
	case a.tail.SeqNum < least.Next:
		return fmt.Errorf("it ends at %d, and clients knew of %d records", a.tail.SeqNum, least.Next)
	case first > mayBeGone:
		return fmt.Errorf("it begins at %d, and only the records below %d may have been gone", first, mayBeGone)
	case first < gone:
		return fmt.Errorf("it begins at %d, and the records below %d were gone", first, gone)
	case inModel && (len(records) > 0 || a.tail.SeqNum == least.Next) && !slices.ContainsFunc(states, fits):
		return fmt.Errorf("it ends at %v with the token %q, and the model was in one of %v", *a.tail, a.token, states)
	case a.encrypted != (ref.l.descriptor(ref.id).Cipher != format.Plain):
		return errors.New("its cipher is not the stream's")
	}
	return nil
}

// undecided returns the places from a number on of the batches that were sent by the end of a window. The
// past has a slot that a later cut drops, and a batch that a deletion has overtaken.
func (ref *reference) undecided(from uint64, w window) (all []place) {
	for first, places := range ref.l.stream(ref.id).places {
		for _, p := range places {
			if first >= from && p.batch.sent.call < w.ret {
				all = append(all, p)
			}
		}
	}
	return all
}

func (ref *reference) hasUndecided(got *s2.SequencedRecord, w window) bool {
	return slices.ContainsFunc(ref.undecided(0, w), func(p place) bool {
		i := got.SeqNum - p.first
		return i < uint64(len(p.batch.Records)) && new(reading).same(got, &s2.SequencedRecord{Position: got.Position, Record: p.batch.Records[i].Record})
	})
}

// undecidedGone raises the end of what may be gone by those batches: they may have trimmed, or expired.
func (ref *reference) undecidedGone(gone, from uint64, w window, at *instant) uint64 {
	places := ref.undecided(from, w)
	slices.SortFunc(places, func(a, b place) int { return cmp.Compare(a.first, b.first) })
	shortest, _ := ref.policies(w)
	for _, p := range places {
		end := p.first + uint64(len(p.batch.Records))
		for _, r := range p.batch.Records {
			if c, ok := r.Command(); ok && c.Name == s2.Trim {
				gone = max(gone, min(c.First, end))
			}
		}
		if p.first <= gone && p.batch.mayHaveExpired(shortest, at.ended) {
			gone = max(gone, end)
		}
	}
	return gone
}
