package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"nova/internal/testkit/tier"
)

// event is a line of go test -json.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

// report prints what go test prints without -v, and also why a test of the tier was skipped.
type report struct {
	out      io.Writer
	repeat   string // the beginning of a command that repeats a failure
	failures []string
	passed   int // tests
	times    bytes.Buffer
}

func (r *report) read(events io.Reader) error {
	running := map[string]map[string][]byte{} // output by package and test; "" is the package's own
	for decoder := json.NewDecoder(events); ; {
		var e event
		if err := decoder.Decode(&e); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if running[e.Package] == nil {
			running[e.Package] = map[string][]byte{}
		}
		outputs := running[e.Package]
		name, _, isSubtest := strings.Cut(e.Test, "/")
		switch ended := e.Action == "pass" || e.Action == "fail" || e.Action == "skip"; {
		case e.Action == "build-output":
			r.print(e.Output)
		case !ended || isSubtest:
			if !strings.HasPrefix(e.Output, "=== ") {
				outputs[name] = append(outputs[name], e.Output...)
			}
		case name != "":
			r.endTest(e, string(outputs[name]))
			delete(outputs, name)
		default:
			r.endPackage(e, outputs)
		}
	}
}

func (r *report) endTest(e event, output string) {
	fmt.Fprintf(&r.times, "%.1f %s %s\n", e.Elapsed, e.Package, e.Test)
	if e.Action == "pass" {
		r.passed++
	}
	if e.Action == "fail" {
		r.fail(e.Package, " -run '^"+e.Test+"$'")
	}
	if e.Action == "fail" || e.Action == "skip" && !strings.Contains(output, tier.Variable) {
		r.print(output)
	}
}

// endPackage prints a package's last line. After a failure it prints all that is left, because a panic or
// a timeout ends no test.
func (r *report) endPackage(e event, outputs map[string][]byte) {
	if e.Action != "fail" {
		lines := slices.Collect(strings.Lines(string(outputs[""])))
		r.print(strings.Join(lines[max(len(lines)-1, 0):], ""))
		return
	}
	if !slices.ContainsFunc(r.failures, func(c string) bool { return strings.HasPrefix(c, r.command(e.Package)+" ") }) {
		r.fail(e.Package, "")
		r.print(fmt.Sprintf("--- FAIL: %s (%.2fs)\n", e.Package, e.Elapsed)) // A search of a long log looks for this.
	}
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(outputs))) {
		r.print(string(outputs[name]))
	}
}

func (r *report) print(text string)         { _, _ = io.WriteString(r.out, text) }
func (r *report) command(pkg string) string { return r.repeat + " ." + strings.TrimPrefix(pkg, "nova") }
func (r *report) fail(pkg, flags string)    { r.failures = append(r.failures, r.command(pkg)+flags) }

func (r *report) saveTimes(path string) error {
	if path == "" {
		return nil
	}
	file, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = r.times.WriteTo(file)
	return errors.Join(err, file.Close())
}
