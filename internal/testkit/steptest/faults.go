package steptest

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	"nova/internal/retry"
)

// Mode is what a fault does to a call. A fault lasts for some steps, however long they take.
type Mode string

// The modes.
const (
	SlowRequest Mode = "slow request" // it takes effect when the fault ends
	SlowReply   Mode = "slow reply"   // it takes effect, and returns when the fault ends
	LostRequest Mode = "lost request" // it fails without effect
	LostReply   Mode = "lost reply"   // it takes effect, and fails
	LateRequest Mode = "late request" // it fails, and takes effect when the fault ends
)

// ErrFault is the error of a call that a fault has failed.
var ErrFault = errors.New("injected fault")

type fault struct {
	prefix             string // of the calls' names
	mode               Mode
	skip, calls, steps int // that are left
	delays             bool
	ended              chan struct{}
}

// Faults adds the step that begins a fault, for the calls whose names have one of some prefixes.
func (c *Case) Faults(weight int, prefixes ...string) {
	c.FaultsIn(weight, prefixes, SlowRequest, SlowReply, LostRequest, LostReply, LateRequest)
}

// Delays is Faults for calls that cannot fail.
func (c *Case) Delays(weight int, prefixes ...string) {
	c.FaultsIn(weight, prefixes, SlowRequest, SlowReply)
}

// FaultsIn is Faults with only some modes.
func (c *Case) FaultsIn(weight int, prefixes []string, modes ...Mode) {
	c.Step("fault", weight, func() {
		c.faults = append(c.faults, &fault{
			prefix: Pick(c, "of", prefixes...), mode: Pick(c, "mode", modes...), ended: make(chan struct{}),
			skip: Pick(c, "after calls", 0, 0, 1, 2, 5), calls: Pick(c, "for calls", 1000, 1, 3),
			steps: Pick(c, "for steps", 4, 8, 16, 32),
		})
	})
}

// EndFaults lets every delayed call go on.
func (c *Case) EndFaults() { c.ageFaults(math.MaxInt32) }

func (c *Case) ageFaults(steps int) {
	c.Lock()
	defer c.Unlock()
	c.faults = slices.DeleteFunc(c.faults, func(f *fault) bool {
		f.steps -= steps
		if f.delays {
			c.Disturb()
		}
		if f.steps <= 0 {
			close(f.ended)
		}
		return f.steps <= 0
	})
}

// Disturb notes a fault that the test has injected itself. The mutex is held.
func (c *Case) Disturb() { c.disturbed = time.Now() }

// DisturbedSince reports whether a fault has failed or delayed a call at or after a time, and so excuses an
// operation that began then and ends now. The excuse lapses; see Case.Recovery. The mutex is held.
func (c *Case) DisturbedSince(t time.Time) bool {
	last := c.lastFault()
	return !last.Before(t) && time.Since(last) <= cmp.Or(c.Recovery, time.Minute)
}

// lastFault returns when a fault last failed or delayed a call.
func (c *Case) lastFault() time.Time {
	if slices.ContainsFunc(c.faults, func(f *fault) bool { return f.delays }) {
		return time.Now()
	}
	return c.disturbed
}

// checkRecovery judges a client that has just returned.
func (c *Case) checkRecovery(began time.Time) {
	c.Lock()
	defer c.Unlock()
	if last := c.lastFault(); !last.Before(began) && time.Since(last) > c.Recovery {
		c.Errorf("a client must return within %v of the last fault: it takes %v", c.Recovery, time.Since(last))
	}
}

// faultOf returns the fault that hits a call, or no mode.
func (c *Case) faultOf(name string) (_ Mode, ended <-chan struct{}) {
	c.Lock()
	defer c.Unlock()
	for _, f := range c.faults {
		switch {
		case f.calls == 0 || !strings.HasPrefix(name, f.prefix):
		case f.skip > 0:
			f.skip--
		default:
			f.calls--
			f.delays = f.mode != LostRequest && f.mode != LostReply
			c.Disturb()
			c.Logf("%s: %s", f.mode, name)
			return f.mode, f.ended
		}
	}
	return "", nil
}

// Call is a request to a neighbour. It returns the result of effect, ErrFault, or the error of ctx.
func Call[R any](ctx context.Context, c *Case, name string, effect func() R) (none R, err error) {
	c.Trace(name)
	mode, ended := c.faultOf(name)
	travel := func(slow, lost Mode) error {
		if mode == slow {
			select {
			case <-ended:
			case <-ctx.Done():
			}
		}
		if c.Latency > 0 {
			_ = retry.Sleep(ctx, c.Latency) // Its error is that of ctx.
		}
		if mode == lost {
			return ErrFault
		}
		return ctx.Err()
	}
	if err := travel(SlowRequest, LostRequest); err != nil {
		return none, err
	}
	if mode == LateRequest {
		go func() {
			<-ended
			c.Locked(func() { effect() })
		}()
		return none, ErrFault
	}
	var result R
	c.Locked(func() { result = effect() })
	if err := travel(SlowReply, LostReply); err != nil {
		return none, err
	}
	return result, nil
}

// Delay is a call without effect, for Case.Delays. It also ends with ctx.
func (c *Case) Delay(ctx context.Context, name string) {
	_, _ = Call(ctx, c, name, func() bool { return true })
}

// Caller returns Call for the neighbours of one case.
func Caller[R any](c *Case) func(context.Context, string, func() R) (R, error) {
	return func(ctx context.Context, name string, effect func() R) (R, error) { return Call(ctx, c, name, effect) }
}
