package cmdio

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/mattn/go-isatty"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nova/internal/human"
	"nova/prod/client"
	"nova/prod/s2"
)

const (
	// countWithin bounds the counting before a question.
	countWithin = 10 * time.Second
)

var ErrDeclined = errors.New("nothing was changed")

// MayAsk gives a command that calls AskToDrop the flag that answers it.
func MayAsk(c *cobra.Command) *cobra.Command {
	c.Flags().BoolP("yes", "y", false, "at a terminal, do not ask for confirmation")
	return c
}

func IsTerminal(stream any) bool {
	file, ok := stream.(*os.File)
	return ok && isatty.IsTerminal(file.Fd())
}

// Asks reports whether a command asks before it goes on.
func Asks(c *Call) bool {
	yes, noFlag := c.Flags().GetBool("yes")
	return noFlag == nil && !yes && IsInteractive(c)
}

func IsInteractive(c *Call) bool {
	return IsTerminal(c.InOrStdin()) && IsTerminal(c.ErrOrStderr())
}

// AskToDrop says at a terminal how many records a command will drop, and fails unless the user
// agrees. It does not ask if there are none. If count fails, its number is a lower bound.
func AskToDrop(c *Call, undo *Undoable, action string, count func(context.Context) (uint64, error)) error {
	if !Asks(c) {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.Context(), countWithin)
	defer cancel()
	n, err := count(ctx)
	records := fmt.Sprintf("%d records", n)
	switch {
	case c.Context().Err() != nil:
		return ErrDeclined
	case s2.HasCode(err, s2.CodeStreamNotFound), s2.HasCode(err, s2.CodeBasinNotFound), s2.HasCode(err, s2.CodeAuthn):
		return err
	case err != nil:
		c.PrintErrln("The records could not all be counted:", human.EscapeLine(err.Error()))
		if records = "at least " + records; n == 0 {
			records = "an unknown number of records"
		}
	case n == 0:
		return nil
	case n == 1:
		records = "1 record"
	}
	c.PrintErrf("%s drops %s. %s ", action, records, undo.prospect())
	return AskToGoOn(c)
}

// AskToGoOn fails unless the user agrees.
func AskToGoOn(c *Call) error {
	c.PrintErr("Go on? [y/N] ")
	answer := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(c.InOrStdin()).ReadString('\n') // The end of the input is no.
		answer <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case line := <-answer:
		if line == "y" || line == "yes" {
			return nil
		}
	case <-c.Context().Done():
	}
	return ErrDeclined
}

// undo is what a server has said about undoing the last request.
type undo struct {
	Before time.Time
	Window time.Duration
}

// Undoable is the answer of the server that this command calls; nil: it cannot undo anything.
type Undoable struct{ atomic.Pointer[undo] }

func (u *Undoable) Option() client.Option {
	return client.OnUndo(func(before time.Time, window time.Duration) { u.Store(&undo{before, window}) })
}

// prospect says before a change whether it can be undone.
func (u *Undoable) prospect() string {
	if last := u.Load(); last != nil {
		return fmt.Sprintf("This can be undone for %v.", last.Window)
	}
	return "This cannot be undone."
}

// FlagText returns a flag's value as a command line gives it.
func FlagText(f *pflag.Flag) string {
	if f.Value.Type() == "stringSlice" { // It prints itself in brackets.
		return strings.TrimSuffix(strings.TrimPrefix(f.Value.String(), "["), "]")
	}
	return f.Value.String()
}
