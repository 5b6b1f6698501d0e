// Package liveview has the script that keeps the console and the page for streams up to date.
package liveview

import _ "embed"

// Script has the class View and the function update. A page puts its own script behind it.
//
//go:embed liveview.js
var Script string
