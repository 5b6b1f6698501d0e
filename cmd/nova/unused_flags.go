package main

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nova/cmd/internal/cmdio"
)

// Every command that opens a cluster accepts all flags of a cluster, so that one list of them serves
// all commands of a script. Its help has only those that act on it. These patterns match the others,
// by the least that a command must do to use them.
const (
	ofAuditors  = "backup-every|auditor-markers-per-era|auditor-member-parallel"
	ofAbsorbers = "(express-)?denorm-.*|" + ofAuditors
	ofWindow    = "undo-window|auditor-read-grace"
	ofAgreement = "auditor-orphan-grace|" + ofWindow
	ofServers   = ofAgreement + "|" + ofAbsorbers
	ofProbers   = "s3-allow-.*|s3-single-put|" + ofServers
	ofWriters   = "s3-kms-key|object-cache-instances|" + ofProbers
	ofBuckets   = "s3|s3-.*|cloud-endpoint|(standard-|express-)?bucket|express-directory|" + ofWriters
	ofMetastore = "etcd.*|postgres.*"
)

// unusedFlags returns the pattern of the flags that a command accepts and does not use.
func unusedFlags(c *cobra.Command) string {
	switch strings.TrimPrefix(c.CommandPath(), c.Root().Name()+" ") {
	case "serve", "dev", "auditor":
		return ""
	case "star":
		return ofAuditors
	case "init":
		return ofAbsorbers
	case "node decommission": // It settles the star's chains.
		return ofAgreement + "|" + ofAuditors
	case "bucket check":
		return "s3-allow-unsafe-lifecycle"
	case "status", "why", "bucket ls", "lost ls", "incident ls", "incident get":
		return ofWriters
	case "backup ls", "backup verify":
		return ofWriters + "|" + ofMetastore
	case "stream recover", "basin recover":
		return ofProbers + "|" + ofMetastore
	case "backup copy":
		return "s3-allow-unsafe-lifecycle|s3-single-put|object-cache-instances|local-dials|" + ofServers
	case "pause", "resume":
		return "object-cache-instances|" + ofProbers
	case "deletions", "node ls", "parked ls":
		return ofBuckets
	}
	return ofServers
}

// hideUnusedFlags hides them in a command and in those below it.
func hideUnusedFlags(c *cobra.Command) {
	for _, sub := range c.Commands() {
		hideUnusedFlags(sub)
	}
	if c.Flags().Lookup("s3") == nil {
		return
	}
	unused := wholeName(unusedFlags(c))
	c.Flags().VisitAll(func(f *pflag.Flag) { f.Hidden = f.Hidden || unused.MatchString(f.Name) })
	for name := range strings.SplitSeq(ofWindow, "|") {
		if f := c.Flags().Lookup(name); f != nil && f.Hidden { // Somebody who has just deleted the wrong stream may rely on it.
			f.Annotations[cmdio.NoEffect] = []string{"the cluster keeps its undo window. To change that, restart all servers with the flag (docs/deleting.md)"}
		}
	}
}
