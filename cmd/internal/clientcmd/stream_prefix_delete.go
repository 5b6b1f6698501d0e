package clientcmd

import (
	"context"
	"fmt"
	"net/url"
	"time"

	"nova/cmd/internal/cli"
	"nova/cmd/internal/cmdio"
	"nova/internal/human"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/prod/transfer"
)

const aboutDelete = `Deletes a stream. The command prints two commands to keep: the first undoes the deletion, and the
second, in the last line, proves later that the records are erased.

To erase a user, give --prefix P instead of NAME. The command then revokes the issued tokens whose
scope lies within the prefix, and deletes all streams whose names begin with it. The prefix must not
end in a letter or digit, so that users/4 cannot also match users/42. The command first shows what it
will do, and asks. Without a terminal it needs --yes. The exit code is 0 only if no stream is left.
After an interruption, run the command again.`

// deletePrefix is nova stream delete --prefix.
func (s *streamCommand) deletePrefix(ctx context.Context, c *cmdio.Call, prefix *client.Prefix) error {
	d, err := prefix.PlanDeletion(ctx)
	if err != nil {
		return err
	}
	if d.Streams == 0 && len(d.Tokens) == 0 {
		s.hintProofOfEarlierRun(c, d.Extent)
		return errNoMatch(d.Extent, "stream and no token")
	}
	showDeletion(c, d)
	if err := askForPrefix(c); err != nil {
		return err
	}
	notes := &recoveryNotes{to: c}
	stop := every(progressEvery, func() { notes.say("so far:", deletionCounts(d)) })
	err = d.Run(ctx, func(clock client.Clock) { notes.say(s.undoOfPrefix(c, d.Extent, clock)) })
	stop()
	if n := d.NotRevoked.Load(); n > 0 {
		cmdio.Warn(c, "your token may not revoke %s, whose holders can create streams again", human.Count(n, "token"))
	}
	if err != nil {
		return fmt.Errorf("%w\nThe deletion is unfinished, and has %s. To go on, run the command again, and keep the first undo that was printed", err, deletionCounts(d))
	}
	if _, err := fmt.Fprintf(c.OutOrStdout(), "%s: basin %s has no stream with the prefix %q\n", deletionCounts(d), d.Basin, d.Prefix); err != nil {
		return err
	}
	s.hintProof(c, url.Values{"prefix": {d.Prefix}}, "", d.DeletedAt)
	return nil
}

func showDeletion(c *cmdio.Call, d *client.Deletion) {
	c.PrintErrf("This deletes %s.\n", describeExtent(d.Extent))
	switch {
	case d.TokensUnseen:
		c.PrintErrln("It revokes no token, because yours may not list them. Whoever has one can create streams again.")
		return
	case len(d.Tokens) == 0:
		c.PrintErrln("No issued token lies within that prefix.")
	default:
		c.PrintErrf("It first revokes %s, which no undo brings back:\n", human.Count(len(d.Tokens), "token"))
	}
	for _, id := range d.Tokens {
		c.PrintErrln(" ", human.Quote(id))
	}
	c.PrintErrln("Tokens of a server's file stay, and so do those outside your token's scope.")
}

func deletionCounts(d *client.Deletion) string {
	return fmt.Sprintf("revoked %s and deleted %s", human.Count(d.Revoked.Load(), "token"), human.Count(d.Deleted.Load(), "stream"))
}

// undoOfPrefix says how to bring the streams of a prefix back under their own names.
func (r *Remote) undoOfPrefix(c *cmdio.Call, e client.Extent, clock client.Clock) string {
	var is client.Cluster
	cl, err := r.Client(client.Patience(time.Second))
	if err == nil {
		is, _ = cl.Cluster(c.Context()) // Without an answer the user adds the flags.
	}
	flags, lacking := recoverFlags(c, is, clock.Before)
	flags.Set("prefix", e.Prefix)
	flags.Set("to", e.Basin)
	hint := undoHint(clock.Before.Add(clock.UndoWindow), lacking, recoverLine(transfer.Name{Basin: e.Basin}, flags))
	if err != nil {
		return hint
	}
	return keyNote(c.Context(), cl, e.Basin, flags) + hint
}

// hintProof prints the command that proves the erasure of a stream, or of the prefix in flags. It always names the
// server, because another cluster would call any prefix gone.
func (s *streamCommand) hintProof(c *cmdio.Call, flags url.Values, stream string, deletedAt time.Time) {
	flags.Set("basin", s.basin)
	flags.Set("deleted-at", human.Instant(deletedAt))
	flags.Set("server", s.Server)
	if s.caFile != "" {
		flags.Set("ca-file", s.caFile)
	}
	c.PrintErrf("To prove the erasure later, keep this command, which needs a token that may list the whole basin:\n  %s\n", shellLine("nova why", stream, flags))
}

// hintProofOfStream prints nothing if the server does not answer: the stream is deleted all the same.
func (s *streamCommand) hintProofOfStream(c *cmdio.Call, stream string) {
	cl, err := s.Client(client.Patience(time.Second))
	if err != nil {
		return
	}
	clock, noClock := cl.Clock(c.Context())
	if is, err := cl.Cluster(c.Context()); err == nil && noClock == nil && is.Prefix != nil {
		s.hintProof(c, url.Values{}, *is.Prefix+stream, clock.Now)
	}
}

// hintProofOfEarlierRun is for a run that was interrupted after its last deletion. It prints nothing unless the server
// knows of a deletion there, because the command would also call a mistyped prefix gone.
func (s *streamCommand) hintProofOfEarlierRun(c *cmdio.Call, e client.Extent) {
	cl, err := s.Client(client.Patience(time.Second))
	if err != nil {
		return
	}
	clock, noClock := cl.Clock(c.Context())
	answer, err := cl.Erasure(c.Context(), s2.ErasureQuery{Basin: e.Basin, Prefix: e.Prefix})
	if err == nil && noClock == nil && answer.DeletedAt != 0 {
		s.hintProof(c, url.Values{"prefix": {e.Prefix}}, "", clock.Now)
	}
}

// AskErasure is the question of nova why, for a server.
func (r *Remote) AskErasure(c *cmdio.Call, q s2.ErasureQuery) (s2.Erasure, error) {
	cl, err := r.Client()
	if err != nil {
		return s2.Erasure{}, cli.Usage(c, err)
	}
	answer, err := cl.Erasure(c.Context(), q)
	return answer, withRemedy(c, err)
}
