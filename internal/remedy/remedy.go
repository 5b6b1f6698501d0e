// Package remedy fits the advice in a message to the way in which Nova is run.
//
// Messages are written for stars and auditors on an external etcd. Many come from the core or are
// exported errors, which know of no command line. So they are reworded, by the phrases of one table,
// where they leave the process: in the log, in a command's error and in a status.
package remedy

import (
	"cmp"
	"log/slog"
	"regexp"
	"strings"
)

// Metastore is what holds a cluster's rows.
type Metastore uint8

// The kinds of metastore.
const (
	Etcd     Metastore = iota // that the operator runs
	Embedded                  // the etcd inside nova serve
	Postgres
)

// Setup is how Nova is run. The zero value, a fleet on etcd, rewords nothing.
type Setup struct {
	Metastore Metastore
	Serve     bool // the cluster is run by nova serve
}

// wording is a phrase of a message, and what replaces it. An empty field does not apply.
type wording struct {
	phrase                  string
	serve                   string // on any metastore, unless embedded or servePostgres is given
	embedded                string
	postgres, servePostgres string
}

func (w *wording) under(s Setup) string {
	switch {
	case s.Metastore == Embedded:
		return cmp.Or(w.embedded, w.serve)
	case s.Metastore == Postgres && s.Serve:
		return cmp.Or(w.servePostgres, w.serve, w.postgres)
	case s.Metastore == Postgres:
		return w.postgres
	}
	return ""
}

// Text rewords a message.
func (s Setup) Text(message string) string {
	for i := range table {
		if instead := table[i].under(s); instead != "" {
			message = strings.ReplaceAll(message, table[i].phrase, instead)
		}
	}
	if s.Metastore == Postgres && strings.Contains(message, "etcd") {
		return words.ReplaceAllStringFunc(message, namePostgres)
	}
	return message
}

// words splits a message. A quotation is one word, and so is a name with what it names.
var words = regexp.MustCompile(`"(\\.|[^"\\])*"|((bucket|stream|basin|schema|star|auditor) )?[^\s"(]+`)

func namePostgres(word string) string {
	if rest, ok := strings.CutPrefix(word, "etcd"); ok && (rest == "'s" || strings.Trim(rest, ".,:;?)") == "") {
		return "PostgreSQL" + rest
	}
	return word
}

// Error rewords an error, unless it is nil. The result wraps it.
func (s Setup) Error(err error) error {
	if err == nil {
		return nil
	}
	return reworded{s.Text(err.Error()), err}
}

type reworded struct {
	text  string
	cause error
}

func (r reworded) Error() string { return r.text }
func (r reworded) Unwrap() error { return r.cause }

// Attr is a slog.HandlerOptions.ReplaceAttr. It leaves alone the attributes that may hold a user's names.
func (s Setup) Attr(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.MessageKey || a.Key == "err" || a.Key == "why" {
		if text := s.Text(a.Value.String()); text != a.Value.String() {
			return slog.String(a.Key, text)
		}
	}
	return a
}

// Phrases returns every phrase that is replaced, for the test that messages still have them.
func Phrases() (all []string) {
	for i := range table {
		all = append(all, table[i].phrase)
	}
	return all
}
