package main

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nova/cmd/internal/target"
	"nova/internal/human"
	"nova/internal/transfer"
	"nova/prod/client"
	"nova/prod/s3store"
)

// undo is what a server has said about undoing the last request.
type undo struct {
	before time.Time
	window time.Duration
}

// undoable is the answer of the server that this command calls; nil: it cannot undo anything.
type undoable struct{ atomic.Pointer[undo] }

func (u *undoable) option() client.Option {
	return client.OnUndo(func(before time.Time, window time.Duration) { u.Store(&undo{before, window}) })
}

// prospect says before a change whether it can be undone.
func (u *undoable) prospect() string {
	if last := u.Load(); last != nil {
		return fmt.Sprintf("This can be undone for %v.", last.window)
	}
	return "This cannot be undone."
}

// hintUndo prints the command that undoes a change that has just succeeded. An empty stream means the whole basin.
func (r *remote) hintUndo(c *cobra.Command, failed error, basin, stream string) error {
	last := r.undo.Load()
	if last == nil || failed != nil {
		return failed
	}
	flags := url.Values{"at": {human.Instant(last.before)}, "to": {recoveredName(basin, longestBasin, last.before)}}
	for _, name := range []string{"server", "ca-file", "encryption-key-file"} {
		if t := targetOf(c.Flags()); t.Source(name) == target.Typed {
			flags.Set(name, t.Value(name))
		}
	}
	var is client.Cluster
	if cl, err := r.client(client.Patience(time.Second)); err == nil {
		is, _ = cl.Cluster(c.Context()) // Without an answer the user adds the flags.
	}
	if stream != "" {
		if is.Prefix != nil && *is.Prefix != "" { // The line then means the same with an operator's token.
			flags.Set("prefix", *is.Prefix)
		}
		flags.Set("basin", basin)
		flags.Set("to", recoveredName(stream, longestStream-len(flags.Get("prefix")), last.before))
	}
	lacking := ", with the server's --data or --bucket"
	for name := range is.Flags {
		if name == "data" || locatesBuckets(name) { // A server must not choose other flags.
			flags.Set(name, is.Flags.Get(name))
			lacking = ""
		}
	}
	if flags.Has("standard-bucket") { // It may hold other clusters too.
		flags.Set("cluster", is.ID)
	}
	c.PrintErrf("To undo this, run before %s%s:\n  %s\n", timeCell(new(last.before.Add(last.window))), lacking, recoverLine(transfer.Name{Basin: basin, Stream: stream}, flags))
	return nil
}

// The longest names, in bytes.
const longestBasin, longestStream = 48, 512

// recoveredName returns a name for the result of a recovery that is unlikely to be taken.
func recoveredName(name string, longest int, at time.Time) string {
	suffix := "-recovered-" + at.UTC().Format("150405")
	return strings.ToValidUTF8(name[:min(len(name), max(longest-len(suffix), 0))], "") + suffix
}

// recoverLine writes the command that recovers a stream or a basin, for a shell.
func recoverLine(from transfer.Name, flags url.Values) string {
	words, name := []string{"nova", "stream", "recover"}, from.Stream
	if name == "" {
		words[1], name = "basin", from.Basin
	}
	isLikeFlag := strings.HasPrefix(name, "-")
	if !isLikeFlag {
		words = append(words, shellWord(name))
	}
	for _, flag := range slices.Sorted(maps.Keys(flags)) {
		if value := flags.Get(flag); value == "true" || value == "false" { // Such a flag may take no argument.
			words = append(words, "--"+flag+"="+value)
		} else {
			words = append(words, "--"+flag, shellWord(value))
		}
	}
	if isLikeFlag {
		words = append(words, "--", shellWord(name))
	}
	return strings.Join(words, " ")
}

// flagText returns a flag's value as a command line gives it.
func flagText(f *pflag.Flag) string {
	if f.Value.Type() == "stringSlice" { // It prints itself in brackets.
		return strings.TrimSuffix(strings.TrimPrefix(f.Value.String(), "["), "]")
	}
	return f.Value.String()
}

// locatesBuckets reports whether a recovery needs a flag of the server's to reach the buckets.
func locatesBuckets(flag string) bool {
	return slices.Contains([]string{"standard-bucket", "express-directory", "s3", "s3-region", "s3-prefix", "s3-host-style", "s3-kms-key", cloudEndpointFlag}, flag)
}

// where returns daemon.Config.Where.
func (c *clusterFlags) where(s3 s3store.Config) url.Values {
	if c.objectsDir != "" {
		dir, _ := filepath.Abs(filepath.Dir(c.objectsDir)) // It has been opened.
		return url.Values{"data": {dir}}
	}
	flags := url.Values{}
	c.dials.among.VisitAll(func(f *pflag.Flag) {
		if locatesBuckets(f.Name) && (f.Changed || f.Name == "standard-bucket") {
			flags.Set(f.Name, flagText(f))
		}
	})
	if s3.URL != "" { // The server's own settings for AWS may have given these.
		flags.Set("s3", s3.URL)
	}
	if s3.Region != "" && s3.Region != defaultRegion {
		flags.Set("s3-region", s3.Region)
	}
	return flags
}

// noteDefaultBuckets names the buckets that the process is about to use although no flag gives them. A command
// that finds the cluster by its standard buckets needs no express one.
func (c *clusterFlags) noteDefaultBuckets(ctx context.Context, log *slog.Logger) {
	f := c.flags
	if c.withoutEtcd && c.looks && !f.Changed("express-bucket") {
		c.express = nil
	}
	if c.noted {
		return
	}
	c.noted = true
	level := slog.LevelWarn
	if _, host := schemeAndHost(c.endpoint); isLoopback(host) && !c.withoutEtcd { // No stranger owns those.
		level = slog.LevelInfo
	}
	for class, buckets := range [...][]string{c.standard, c.express} {
		if name := [...]string{"standard-bucket", "express-bucket"}[class]; !f.Changed(name) && len(buckets) > 0 && c.objectsDir == "" {
			log.Log(ctx, level, "no --"+name+" is given, so the default is used", "bucket", buckets[0])
		}
	}
}
