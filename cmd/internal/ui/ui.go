// Package ui is the page for streams that every star serves. The page holds no data and has no
// routes of its own: its script calls the public API with the user's token.
//
//	api.js     requests, and reads as server-sent events
//	text.js    names and records as elements
//	lists.js   the lists of basins and streams
//	stream.js  reading and following
//	append.js  appending
//	manage.js  creating and deleting a stream
//	page.js    the address and the token
//
// The token stays in the tab's session storage, and is never part of an address. The page does not
// append with a key that has just failed to decrypt the stream. Its Content-Security-Policy allows no
// other script, style or server, and no framing.
//
// # Refreshing
//
// The two lists and the stream are views of package liveview, so each says how old it is, and loads again
// five seconds after its last answer. A view stops if the server refuses the token or the key. The page knows the
// stream by its id, and drops the records that it shows when that stream is deleted.
//
// # Reading
//
// A stream opens at its last 100 records, and is followed. After a lost connection the page continues
// at the next record. It keeps the newest 300, and skips to the end if it falls 5,000 behind. "First",
// "Older", "Newer" and "Read" show 100 records at a time, so the length of a stream does not matter.
// The address holds the stream and the position: you can send it on. Records are shown as follows:
//
//   - UTF-8 text, also HTML: text, with invisible and bidirectional control characters as escapes.
//   - invalid UTF-8, or control characters other than white space and escape: "binary", its length, and
//     hexadecimal bytes.
//   - a long body: its beginning, and a button that shows all.
//   - a trim or a fence: the command and its argument.
//   - a timestamp: a time in UTC; beyond the year 9999, a number.
//
// # Appending
//
// The field at the bottom appends one record, from text or base64. The page never repeats an append. If
// the answer is lost, it says that the record may have been appended.
//
// # Keyboard
//
//   - /: goes to the filter of the streams.
//   - Up, Down, Enter: move in a list, and open a name.
//   - Enter, Shift+Enter: in a new record: append it, begin another line.
package ui

import (
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"

	"nova/internal/drawing"
	"nova/internal/liveview"
)

// Path is where the page is served. The script finds the API at ../v1/.
const Path = "/ui/"

var (
	//go:embed page.html
	pageHTML string
	//go:embed page.css
	pageCSS string
	//go:embed api.js
	apiJS string
	//go:embed text.js
	textJS string
	//go:embed lists.js
	listsJS string
	//go:embed stream.js
	streamJS string
	//go:embed append.js
	appendJS string
	//go:embed manage.js
	manageJS string
	//go:embed page.js
	pageJS string
)

// Handler serves the page as one file. Its policy allows the style and the script by their hashes
// and not by origin, because the same origin also serves records.
func Handler() http.Handler {
	style, script := drawing.Colors+pageCSS, liveview.Script+apiJS+textJS+listsJS+streamJS+appendJS+manageJS+pageJS
	page := strings.NewReplacer("{{style}}", style, "{{script}}", script).Replace(pageHTML)
	policy := fmt.Sprintf("default-src 'none'; style-src '%s'; script-src '%s'; connect-src 'self'; img-src data:; "+
		"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
		hashOf(style), hashOf(script))
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		h := w.Header()
		h.Set("Content-Type", "text/html; charset=utf-8")
		h.Set("Content-Security-Policy", policy)
		h.Set("Cache-Control", "no-cache")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("X-Content-Type-Options", "nosniff")
		_, _ = io.WriteString(w, page) // An error means that the browser has gone.
	})
}

func hashOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "sha256-" + base64.StdEncoding.EncodeToString(sum[:])
}
