package host

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"nova/core"
	"nova/prod/client"
	"nova/prod/daemon"
	"nova/prod/s2"
	"nova/prod/wiring"
)

// readPast reads a stream as it was at a time, as nova stream recover does.
func (r *run) readPast(in, name string, at core.Ms) (records []s2.SequencedRecord, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var o daemon.RestoreOptions
	o.Until = at
	past, err := daemon.OpenPast(ctx, r.config(&process{name: "recover"}), o)
	if err != nil {
		return nil, err
	}
	defer past.Close()
	if len(past.Losses) > 0 {
		return nil, errors.New(past.Losses[0])
	}
	source, stop := wiring.ServePast(past, client.EncryptionKey(usersKey), client.Patience(time.Second))
	defer stop()
	for record, err := range source.Stream(in, name).Read(ctx, client.From(0)) {
		if err != nil {
			return nil, err
		}
		records = append(records, record)
	}
	return records, nil
}

// undoMistakes deletes, trims or expires the records of a stream, and recovers them. Faults may fail
// a recovery, but none that succeeds may have other records.
func (u *user) undoMistakes([]*topic) {
	for try := 0; try < 3 && !u.undoMistake(&topic{name: fmt.Sprint("undone-", try)}); {
		try++
	}
}

// undoMistake reports whether the stream was recovered.
func (u *user) undoMistake(t *topic) (recovered bool) {
	if !u.createTopic(t, settings{}) {
		return false
	}
	var want []s2.AppendRecord
	for range 2 {
		b := u.plainBatch(2, 300)
		if u.sendBatch(t, b, nil).err != nil {
			return false
		}
		want = append(want, b.Records...)
		u.pause(300 * time.Millisecond) // Some are rewritten.
	}
	skew := time.Duration(u.r.dials.Skew+1) * time.Millisecond
	time.Sleep(skew)
	before := now()
	time.Sleep(skew)
	switch u.rng.IntN(3) {
	case 0:
		u.deleteStream(basin, t.name)
	case 1:
		u.sendBatch(t, u.batchOf(s2.AppendRecord{}, s2.AppendRecord{Record: s2.Command{Name: s2.Trim, First: 3}.Record()}), nil)
	default:
		u.configure(http.MethodPatch, basin, t.name, settings{retention: keepFor(1)})
	}
	same := func(got s2.SequencedRecord, sent s2.AppendRecord) bool {
		return string(got.Body) == string(sent.Body) && string(want[got.SeqNum].Body) == string(sent.Body)
	}
	window := u.r.dials.ReadGrace
	u.pause(time.Duration(window/2) * time.Millisecond)
	began := time.Now()
	got, err := u.r.readPast(basin, t.name, before)
	u.r.log.Info("a stream is recovered", "faults", u.r.net.faulty.Load(), "err", err)
	u.require(err == nil || now() > before+window || u.r.net.excuses(failedCommand, since(began), (*injection).isFailure),
		"a stream is not recovered within the window: %v", err)
	u.require(err != nil || slices.EqualFunc(got, want, same), "a recovered stream has %d records, and not the %d of its time", len(got), len(want))
	return err == nil
}
