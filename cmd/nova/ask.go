package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/mattn/go-isatty"
	"github.com/spf13/cobra"

	"nova/internal/human"
	"nova/prod/client"
	"nova/prod/s2"
)

const (
	// countWithin bounds the counting before a question.
	countWithin = 10 * time.Second
	// agesWithin is how far a question about an age policy looks ahead.
	agesWithin = time.Minute
)

var errDeclined = errors.New("nothing was changed")

// mayAsk gives a command that calls askToDrop the flag that answers it.
func mayAsk(c *cobra.Command) *cobra.Command {
	c.Flags().BoolP("yes", "y", false, "at a terminal, do not ask for confirmation")
	return c
}

func isTerminal(stream any) bool {
	file, ok := stream.(*os.File)
	return ok && isatty.IsTerminal(file.Fd())
}

// asks reports whether a command asks before it goes on.
func asks(c *cobra.Command) bool {
	yes, noFlag := c.Flags().GetBool("yes")
	return noFlag == nil && !yes && isInteractive(c)
}

func isInteractive(c *cobra.Command) bool {
	return isTerminal(c.InOrStdin()) && isTerminal(c.ErrOrStderr())
}

// askToDrop says at a terminal how many records a command will drop, and fails unless the user
// agrees. It does not ask if there are none. If count fails, its number is a lower bound.
func askToDrop(c *cobra.Command, undo *undoable, action string, count func(context.Context) (uint64, error)) error {
	if !asks(c) {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.Context(), countWithin)
	defer cancel()
	n, err := count(ctx)
	records := fmt.Sprintf("%d records", n)
	switch {
	case c.Context().Err() != nil:
		return errDeclined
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
	return askToGoOn(c)
}

// askToGoOn fails unless the user agrees.
func askToGoOn(c *cobra.Command) error {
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
	return errDeclined
}

// firstFrom returns the sequence number of the first record that a read gives, or end.
func firstFrom(ctx context.Context, st *client.Stream, start client.ReadOption, end uint64) (uint64, error) {
	for r, err := range st.Read(ctx, start, client.Count(1)) {
		return min(r.SeqNum, end), err
	}
	return end, nil
}

// recordsBelow counts a stream's records below a sequence number.
func recordsBelow(ctx context.Context, st *client.Stream, end uint64) (uint64, error) {
	if end == 0 {
		return 0, nil
	}
	first, err := firstFrom(ctx, st, client.From(0), end)
	if err != nil {
		return 0, err
	}
	return end - first, nil
}

// allRecords counts a stream's records.
func allRecords(ctx context.Context, st *client.Stream) (uint64, error) {
	if _, err := st.Config(ctx); err != nil { // Asking for the tail may create the stream.
		return 0, err
	}
	end, err := st.Tail(ctx)
	if err != nil {
		return 0, err
	}
	return recordsBelow(ctx, st, end.SeqNum)
}

// agedRecords counts the records that a shorter age policy drops within agesWithin, by their
// timestamps.
func agedRecords(ctx context.Context, st *client.Stream, age time.Duration) (uint64, error) {
	config, err := st.Config(ctx)
	if err != nil {
		return 0, err
	}
	if p := config.RetentionPolicy; p != nil && p.AgeSecs != 0 && p.AgeSecs <= uint64(age/time.Second) {
		return 0, nil
	}
	tail, err := st.Tail(ctx)
	end, before := tail.SeqNum, time.Now().Add(agesWithin-age)
	switch {
	case err != nil || before.UnixMilli() <= 0:
		return 0, err
	case age > agesWithin && tail.Timestamp >= uint64(before.UnixMilli()):
		if end, err = firstFrom(ctx, st, client.Since(before), end); err != nil {
			return 0, err
		}
	}
	return recordsBelow(ctx, st, end)
}

// basinRecords counts the records of a basin's streams.
func basinRecords(ctx context.Context, cl *client.Client, basin string) (sum uint64, _ error) {
	for stream, err := range cl.Streams(ctx, basin, "") {
		var n uint64
		if err == nil {
			n, err = allRecords(ctx, cl.Stream(basin, stream.Name))
		}
		if s2.HasCode(err, s2.CodeBasinDeletionPending) {
			return 0, nil
		} else if err != nil && !s2.HasCode(err, s2.CodeStreamNotFound) {
			return sum, err
		}
		sum += n
	}
	return sum, nil
}
