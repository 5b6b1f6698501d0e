package clientcmd

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/time/rate"

	"nova/cmd/internal/cmdio"
	"nova/internal/human"
	"nova/prod/client"
)

// patienceFlag is how long a command that may run for ever waits for its server.
type patienceFlag struct{ limit time.Duration }

func (p *patienceFlag) register(f *pflag.FlagSet) {
	f.DurationVar(&p.limit, "patience", 20*time.Second,
		"how long to keep trying while the server is down, starting or overloaded (0: for ever); if you give this flag, the command also waits for a server that has not answered yet")
}

// options returns none without the flag, so that a wrong address fails at once. With it, the command
// says once a minute that it waits.
func (p *patienceFlag) options(c *cmdio.Call) ([]client.Option, error) {
	if !c.Flags().Changed("patience") {
		return nil, nil
	}
	if p.limit < 0 {
		return nil, fmt.Errorf("--patience is %v: give a time such as 10m, or 0 to wait for ever", p.limit)
	}
	warnings := &rate.Sometimes{Interval: time.Minute}
	return []client.Option{
		client.Patience(cmp.Or(p.limit, math.MaxInt64)),
		client.OnWait(func(cause error, waited time.Duration) {
			if waited >= time.Second { // A stream that moves to another server takes less.
				warnings.Do(func() { cmdio.Warn(c, "waiting for the server: %s", human.EscapeLine(cause.Error())) })
			}
		}),
	}, nil
}
