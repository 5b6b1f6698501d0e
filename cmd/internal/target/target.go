// Package target decides which cluster a command acts on, and how another command reaches the same one.
//
// What is typed wins over variables, and those over the settings in a server's directory. But a directory
// names a whole cluster, so its metastore and buckets have the rank of the --data or NOVA_DATA that gives
// it. Two clusters of equal rank are refused. The package does no I/O.
package target

import (
	"slices"
	"strings"

	"nova/internal/remedy"
)

// Source is where a setting comes from. A greater one wins.
type Source uint8

// The sources.
const (
	Default   Source = iota
	Implied          // by --bucket, or by a nova dev in DevDir
	Directory        // the settings of a nova serve or nova dev
	Variable
	Typed
)

// Kind says how a command reaches its cluster.
type Kind uint8

// The kinds.
const (
	Other   Kind = iota // through --server, or not at all
	Cluster             // through the metastore and the buckets
	Buckets             // through the buckets alone
	Server              // it is nova serve
)

// Needs describe a command.
type Needs struct {
	Kind    Kind
	Has     func(flag string) bool
	Copy    bool // --data may be a copy by nova backup copy
	Offline bool // the command itself opens a --data that no nova serve has used

	NoDirectory bool // the command must not join a nova serve by its --data
}

// Settings that only a directory gives.
const (
	ObjectsDir = "objects-dir" // the files of a server without a bucket
	ServerURL  = "server-url"  // absent if clients find the server by default

	DevAccessKey, DevSecretKey = "dev-access-key", "dev-secret-key" // of the S3 server inside a nova dev
)

// DevDir is the default --data of nova dev.
const DevDir = ".nova/dev"

const standard, express = "standard-bucket", "express-bucket"

// Setting is the value of a flag, as a command line would give it.
type Setting struct {
	Value  string
	Source Source
}

// Target is the cluster of a command, and its other settings.
type Target struct {
	Kind     Kind
	Settings map[string]Setting // by flag; without defaults
	Dir      string             // of the server that the command is or joins; may be empty
}

// Value returns a setting, or "" if it is not given.
func (t Target) Value(flag string) string { return t.Settings[flag].Value }

// Source says what has given a setting.
func (t Target) Source(flag string) Source { return t.Settings[flag].Source }

// HasBucketOfDirectory reports whether the name and the address of the standard bucket are the directory's own.
func (t Target) HasBucketOfDirectory() bool {
	isGiven := func(flag string) bool { return t.Value(flag) != "" && t.Source(flag) != Directory }
	return t.Source(standard) == Directory && !slices.ContainsFunc(placeOfBuckets, isGiven)
}

// IsDev reports whether the command joins a running nova dev.
func (t Target) IsDev() bool { return t.Value(DevAccessKey) != "" }

// rank is the greatest source among some settings. An empty one names nothing.
func (t Target) rank(flags ...string) (rank Source) {
	for _, flag := range flags {
		if t.Value(flag) != "" {
			rank = max(rank, t.Source(flag))
		}
	}
	return rank
}

// Setup says how Nova is run.
func (t Target) Setup() remedy.Setup {
	switch postgres := t.Value("postgres") != ""; {
	case postgres && t.Kind == Server:
		return remedy.ServePostgres
	case postgres:
		return remedy.Postgres
	case t.Dir != "":
		return remedy.Directory
	}
	return remedy.Fleet
}

// VariableOf is the name by which a flag is set in the environment.
func VariableOf(flag string) string {
	return "NOVA_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// IsOfStore reports whether a flag says how the object store is reached.
func IsOfStore(flag string) bool { return strings.HasPrefix(flag, "s3") || flag == "cloud-endpoint" }
