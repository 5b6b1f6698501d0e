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

// usersText matches a quotation, an absolute path, and a stream's name. That may have spaces, so
// without quotes it is taken to reach to the end of its clause.
var usersText = regexp.MustCompile(`"(\\.|[^"\\])*"|\B/[^\s":]+|\bstream ([\w.-]+/([^:\n]|:\S)*|.+? in basin )`)

// Text rewords a message, except for what a user has written in it.
func (s Setup) Text(message string) string {
	if s == (Setup{}) {
		return message
	}
	var out strings.Builder
	done := 0
	for _, kept := range usersText.FindAllStringIndex(message, -1) {
		out.WriteString(s.reword(message[done:kept[0]]))
		out.WriteString(message[kept[0]:kept[1]])
		done = kept[1]
	}
	return out.String() + s.reword(message[done:])
}

func (s Setup) reword(text string) string {
	for i := range table {
		if instead := table[i].under(s); instead != "" {
			text = replaceWords(text, table[i].phrase, instead)
		}
	}
	if s.Metastore == Postgres && strings.Contains(text, "etcd") {
		return words.ReplaceAllStringFunc(text, namePostgres)
	}
	return text
}

// replaceWords replaces a phrase wherever it neither begins nor ends inside a word.
func replaceWords(text, phrase, instead string) string {
	before, after, found := strings.Cut(text, phrase)
	if !found {
		return text
	}
	rest := replaceWords(after, phrase, instead)
	if insideWord(text, len(before)) || insideWord(text, len(text)-len(after)) {
		return before + phrase + rest
	}
	return before + instead + rest
}

var twoLetters = regexp.MustCompile(`^[\w/-]{2}`)

func insideWord(text string, at int) bool { return at > 0 && twoLetters.MatchString(text[at-1:]) }

// words splits a message. A name is one word with what it names.
var words = regexp.MustCompile(`((bucket|store|stream|basin|schema|star|auditor|token) )?[^\s"(]+`)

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
