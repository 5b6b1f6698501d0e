// Package ui is the page for streams that every star serves. The page holds no data and has no
// routes of its own: its script calls the public API with the user's token.
//
//	api.js     requests, and reads as server-sent events
//	text.js    names and records as elements
//	lists.js   the lists of basins and streams
//	stream.js  reading, following and appending
//	page.js    the address and the token
package ui

import (
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"

	"nova/drawing"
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
	//go:embed page.js
	pageJS string
)

// Handler serves the page as one file. Its policy allows the style and the script by their hashes
// and not by origin, because the same origin also serves records.
func Handler() http.Handler {
	style, script := drawing.Colors+pageCSS, apiJS+textJS+listsJS+streamJS+pageJS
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
