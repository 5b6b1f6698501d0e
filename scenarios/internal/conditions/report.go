package main

import (
	_ "embed"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

// The rows of a report that sum up packages.
const wholeHost, serving = "the host", "the serving path"

// bounds are the percentages of conditions that may never go both ways. One with a reason counts like any other.
var bounds = map[string]int{wholeHost: 25, serving: 12}

//go:embed reasons.txt
var reasonsFile string

// readReasons returns why seeds need not reach some conditions, by their names.
func readReasons() map[string]string {
	reasons := map[string]string{}
	for _, paragraph := range strings.Split(strings.TrimSpace(reasonsFile), "\n\n")[1:] {
		lines := strings.Split(paragraph, "\n")
		for _, name := range lines[1:] {
			reasons[strings.TrimSpace(name)] = lines[0]
		}
	}
	return reasons
}

// name is how reasons.txt names a condition, and any equal one in its function.
func (c condition) name() string { return fmt.Sprintf("%s %s: %s", c.file, c.function, c.text) }

// report has the conditions that have not gone both ways.
type report struct {
	others, unexplained []string
	all, missed         map[string]int // by package, and summed up
}

func newReport(conditions []condition, outcomes string, reasons map[string]string) *report {
	seen := map[string]bool{}
	for outcome := range strings.FieldsSeq(outcomes) {
		seen[outcome] = true
	}
	r := &report{all: map[string]int{}, missed: map[string]int{}}
	for _, c := range conditions {
		never := slices.DeleteFunc([]string{"true", "false"}, func(outcome string) bool { return seen[c.id+outcome] })
		rows := []string{path.Dir(c.file), wholeHost}
		if slices.Contains(servingPath, rows[0]) {
			rows = append(rows, serving)
		}
		for _, row := range rows {
			r.all[row]++
			r.missed[row] += min(len(never), 1)
		}
		line := fmt.Sprintf("%s:%d %s: %s (never %s)\n", c.file, c.line, c.function, c.text, strings.Join(never, " or "))
		switch {
		case len(never) == 0:
		case c.decides && reasons[c.name()] == "":
			r.unexplained = append(r.unexplained, line)
		default:
			r.others = append(r.others, line)
		}
	}
	return r
}

func (r *report) String() string {
	text := strings.Join(r.others, "")
	if len(r.unexplained) > 0 {
		text += "\nThese delete, skip or acknowledge. Reach each, remove it, or give a reason in scenarios/internal/conditions/reasons.txt:\n"
		text += strings.Join(r.unexplained, "")
	}
	text += "\nConditions that never went both ways:\n"
	for _, row := range slices.Sorted(maps.Keys(r.all)) {
		text += fmt.Sprintf("%5.1f%%, %4d of %4d: %s\n", 100*float64(r.missed[row])/float64(r.all[row]), r.missed[row], r.all[row], row)
	}
	return text
}

func (r *report) checkBounds() (err error) {
	for _, row := range slices.Sorted(maps.Keys(bounds)) {
		if 100*r.missed[row] > bounds[row]*r.all[row] {
			err = errors.Join(err, fmt.Errorf("over %d%% of the conditions of %s never went both ways: let seeds draw more", bounds[row], row))
		}
	}
	return err
}
