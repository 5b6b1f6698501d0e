package postgres

import (
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"nova/core"
	"nova/internal/remedy"
	"nova/prod/meta"
)

// Errors of Open that a caller may want to wait for, or to word itself.
var (
	ErrNoSchema    = remedy.MakeCluster.Errorf("%w", meta.ErrNoDatabase)
	ErrUnavailable = errors.New("no answer: check that the server runs, and its host and port")
	ErrStandby     = errors.New("the server is a standby, or read-only: connect to the primary, list all hosts in the URL, or promote it")
)

var (
	errFsync = errors.New("the server runs with fsync=off, and would lose commits in a power cut: set fsync = on. " +
		"If its storage makes commits durable by itself, make a new schema with --postgres-allow-fsync-off, and give that to every command")
	errReadOnly = errors.New("the database is read-only, as some providers make it when its disk is full: " +
		"give it more disk space, and turn default_transaction_read_only off")
	errIsolation = errors.New("the default isolation level is not read committed: " +
		"run ALTER ROLE ... SET default_transaction_isolation = 'read committed'")
	errForeign    = errors.New("the schema has tables that are not Nova's, or are damaged: choose another schema")
	errNotAllowed = errors.New("the request was not sent: the server was restarted or replaced, and is yet to be checked")
	errUnusedRun  = errors.New("no server has used the database since it was restarted or copied, and a role that only reads cannot be the first: " +
		"start a server, or connect as the schema's owner")
	errClosed = errors.New("the connections to PostgreSQL are closed")
)

const grantRights = "connect as the schema's owner, or GRANT the user CONNECT and CREATE on the database, " +
	"and ALL on the schema and its tables"

// SQLSTATE codes. schema.sql raises those that begin with NV.
const (
	codeOtherRun     = "NV001"
	codeFsync        = "NV002"
	codeIsolation    = "NV003"
	codeCompacted    = "NV004"
	codeProtocol     = "08P01" // all errors of PgBouncer
	codeUnsupported  = "0A000" // an unlogged table on a standby
	codeReadOnly     = "25006"
	codeLogin        = "28000"
	codePassword     = "28P01"
	codeNoDatabase   = "3D000"
	codeNoSchema     = "3F000"
	codeNoRight      = "42501"
	codeNoColumn     = "42703"
	codeNoSetting    = "42704"
	codeNoFunction   = "42883"
	codeTableExists  = "42P07"
	codeDiskFull     = "53100"
	codeTooMany      = "53300"
	codeLockTimedOut = "55P03"

	classRestarting = "57" // begins the codes of a server that starts or stops
)

// codeOf returns "" for an error that is not the server's.
func codeOf(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

// explain adds the remedy to the error of a statement.
func explain(err error) error {
	switch codeOf(err) {
	case codeFsync:
		return errFsync
	case codeIsolation:
		return errIsolation
	case codeNoSchema:
		return ErrNoSchema
	case codeReadOnly, codeUnsupported:
		return fmt.Errorf("%w: %w", err, ErrStandby)
	case codeNoColumn, codeTableExists:
		return fmt.Errorf("%w: %w", err, errForeign)
	case codeNoRight:
		return fmt.Errorf("%w: %s", err, grantRights)
	case codeCompacted:
		return fmt.Errorf("%w: retry, or raise --postgres-history", err)
	case codeDiskFull:
		return fmt.Errorf("%w: give PostgreSQL more disk space", err)
	case codeLockTimedOut:
		return fmt.Errorf("%w: an earlier commit is stuck, or a table is locked, as by REINDEX or VACUUM FULL: "+
			"check the synchronous standby, and pg_stat_activity", err)
	}
	return err
}

// lacksSpace reports whether a call was rolled back because the server takes no more rows.
func lacksSpace(err error) bool { return codeOf(err) == codeDiskFull || errors.Is(err, errReadOnly) }

// outcome is Refused only where etcd refuses too. Unknown is always safe, and machines retry after it.
func outcome(err error) core.Outcome {
	if code := codeOf(err); code == codeCompacted || code == codeNoRight {
		return core.Refused
	}
	return core.Unknown
}
