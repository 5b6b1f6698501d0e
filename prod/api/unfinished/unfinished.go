// Package unfinished says which streams and basins a recovery has yet to finish, and who may use them: see
// s2.RecoveryHeader. The mark is in fields that every release stores, logs and restores.
//
// Invariant: only its creation closes a stream or a basin. So a stale row that is open is still right.
package unfinished

import (
	"crypto/sha256"
	"errors"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"nova/core/format"
	"nova/prod/s2"
)

// Mark stands for a recovery in the field Request of a row. It is empty for any other client.
type Mark string

const markPrefix = "recover:"

// MarkOf returns the mark for a value of s2.RecoveryHeader.
func MarkOf(key string) Mark {
	if key == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(key))
	return markPrefix + Mark(sum[:8])
}

// In returns the mark in the field Request of a row.
func In(request string) Mark {
	if !strings.HasPrefix(request, markPrefix) {
		return ""
	}
	return Mark(request)
}

// Stream returns the mark of the recovery that keeps a stream closed.
func Stream(s *format.Stream) Mark {
	if s.DeleteOnEmpty != s2.UnfinishedSecs*1000 || s.Deleted {
		return ""
	}
	return In(s.Request)
}

// These count how often this process has told a client to retry because of a mark. Issued tokens are counted apart,
// since any tenant can close a stream of its own, and must not page the operator with it.
var (
	Refusals = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "nova_recovery_refusals_total",
		Help: "Refusals of clients without an issued token by a stream or basin that an unfinished recovery keeps closed",
	})
	TenantRefusals = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "nova_recovery_tenant_refusals_total",
		Help: "Refusals of clients with an issued token by a stream or basin that an unfinished recovery keeps closed",
	})
)

// closedError wraps the *s2.Error that tells a client to retry.
type closedError struct{ error }

func (e closedError) Unwrap() error { return e.error }

// Count counts the error that a client gets, if it is such a refusal of Admit.
func Count(err error, isIssued bool) {
	switch {
	case !errors.As(err, new(closedError)):
	case isIssued:
		TenantRefusals.Inc()
	default:
		Refusals.Inc()
	}
}

// Admit refuses a sender the use of the stream or basin of a name, if the mark keeps that closed.
func (m Mark) Admit(sender Mark, name string) error {
	switch {
	case m == "" || sender == m || sender == MarkOf(s2.AnyRecovery):
		return nil
	case sender != "": // It would wait for ever.
		return s2.Errorf(s2.CodeExists, "%s is the unfinished result of another recovery", name)
	}
	return closedError{s2.Errorf(s2.CodeRateLimited, "%s is being recovered, and is closed until it is whole: retry later. "+
		"If the recovery has stopped, an operator can resume it (see nova why)", name)}
}
