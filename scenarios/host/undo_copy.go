package host

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"time"

	"nova/prod/client"
	"nova/prod/s2"
	"nova/prod/transfer"
)

// copyResult runs nova copy on what a recovery has made, which nobody changes. The first run may be interrupted, and
// one after the success may have another key. The copy must equal its source.
func (o *recoverer) copyResult(from transfer.Name, topics []*topic) {
	to, retention := transfer.Name{Basin: from.Basin, Stream: from.Stream + "-copy"}, pick(o.rng, transfer.Longer, transfer.OfSource)
	if from.Stream == "" { // The new basin then sets no retention.
		to, retention = transfer.Name{Basin: from.Basin + "-copy"}, pick(o.rng, retention, transfer.OfTarget)
	}
	run := func(key s2.EncryptionKey, interruptAt int64) error {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
		defer cancel()
		way := &recoveryWay{recoverer: o, upset: cancel}
		way.untilUpset.Store(interruptAt)
		api, err := o.connect(way, client.EncryptionKey(key))
		server := func(string) (*client.Client, error) { return api, err }
		c := &transfer.Copier{Source: server, Target: server, Parallel: 4, HasKey: true, Quick: o.oneIn(2), Retention: retention}
		c.Report = func(text string) { o.r.log.Info("a copy reports", "text", text) }
		if err = c.Copy(ctx, from, to); err == nil && c.Progress.Problems.Load() > 0 {
			err = fmt.Errorf("it has reported problems: %s", &c.Progress)
		}
		return err
	}
	err := run(usersKey, o.rng.Int64N(20))
	for began := time.Now(); err != nil && time.Since(began) < time.Minute; time.Sleep(500 * time.Millisecond) {
		err = run(usersKey, 0)
	}
	if err != nil {
		o.r.s.blame(fmt.Sprintf("nova copy of %s does not finish: %v", from, err))
		return
	}
	if o.r.shape.encrypted {
		_ = run(s2.EncryptionKey{1}, 0) // It can compare only some timestamps, and must change nothing.
	}
	for _, t := range topics {
		original, absent := o.readResult(transfer.Name{Basin: from.Basin, Stream: cmp.Or(from.Stream, t.name)})
		if absent != nil { // judgeResult has judged that.
			continue
		}
		copied, err := o.readResult(transfer.Name{Basin: to.Basin, Stream: cmp.Or(to.Stream, t.name)})
		if err != nil || !reflect.DeepEqual(copied.records, original.records) || *copied.tail != *original.tail || copied.token != original.token {
			o.r.s.blame(fmt.Sprintf("nova copy of %s has succeeded, and %s differs there: %v", from, t.name, err))
		}
	}
}
