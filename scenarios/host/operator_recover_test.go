package host

import (
	"context"
	"fmt"
	"time"

	"nova/core/restore"
	"nova/prod/client"
	"nova/prod/transfer"
)

// recoverNumbers recovers the stream as it is after the task. The result must have each record at its number,
// and the recovery must fail if and only if a loss was accepted, unless it accepts that too. So must a later run.
func (o *operation) recoverNumbers() {
	api, transport := o.client(o.stars...)
	defer transport.CloseIdleConnections()
	to, at := transfer.Name{Basin: basin, Stream: recoveredPrefix + "numbers"}, o.takeInstant(nil)
	for run, accepts := range []bool{false, true, false} {
		command := &transfer.Recovery{
			Config: o.config(&process{name: "recover"}), At: time.UnixMilli(int64(at.until)), HoldFor: time.Minute,
			From: transfer.Name{Basin: basin, Stream: "numbers"}, To: to, AcceptLoss: accepts,
			Connect: func(options ...client.Option) (*client.Client, error) {
				return client.New("a,b", append(options, client.Over(transport), client.Patience(patience))...)
			},
			OnPhase: func(restore.Phase) {}, OnCreated: func(transfer.Name) {},
			OnWarning: func(text string) { o.log.Info("a recovery warns", "text", text) },
		}
		_, err := command.Run(context.Background())
		if (err != nil) != (len(o.accepted.Ranges) > 0 && !accepts) {
			o.t.Errorf("the loss of %v is accepted, and a recovery ends with %v", o.accepted.Ranges, err)
		}
		if run == 0 && err != nil { // The result is closed.
			continue
		}
		var next uint64
		for r, err := range api.Stream(to.Basin, to.Stream).Read(context.Background(), client.From(0)) {
			want := fmt.Sprint(next)
			if o.accepted.Covers(next, next+1) {
				want = ""
			}
			if next++; err != nil || string(r.Body) != want {
				o.t.Errorf("record %d is recovered as %q: %v", next-1, r.Body, err)
			}
		}
		if next != o.next {
			o.t.Errorf("%d of %d records are recovered", next, o.next)
		}
	}
}
