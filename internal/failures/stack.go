package failures

import (
	"context"
	"fmt"
	"path"
	"regexp"
	"runtime"
	"runtime/pprof"
	"strconv"
	"strings"
)

// UnderSeed calls run. If the process dumps its stacks meanwhile, as after a time-out, a stack overflow or SIGQUIT,
// the heading of the goroutine has {seed: 7}. So have those of the goroutines that run starts. The
// options, if there are any, are a second label.
func UnderSeed(seed uint64, options string, run func()) {
	labels := []string{"seed", strconv.FormatUint(seed, 10)}
	if options != "" {
		labels = append(labels, "with", options)
	}
	Under(labels, run)
}

// Under is UnderSeed with any labels, given as pairs of a name and a value. If run panics, the labels stay for the
// panic's dump. So a caller that recovers outside run must call ClearLabels.
func Under(labels []string, run func()) {
	pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels(labels...)))
	run()
	ClearLabels()
}

// ClearLabels removes the labels of the calling goroutine.
func ClearLabels() { pprof.SetGoroutineLabels(context.Background()) }

var seedLabel = regexp.MustCompile(`(?m)^goroutine .* \{seed: (\d+)`)

// SeedIn returns the first seed that the stack dump in a process's output names.
func SeedIn(output string) (seed uint64, found bool) {
	match := seedLabel.FindStringSubmatch(output)
	if match == nil {
		return 0, false
	}
	seed, err := strconv.ParseUint(match[1], 10, 64)
	return seed, err == nil
}

// Caller is a frame of a stack. It is the same wherever the source was built.
type Caller struct {
	Line     string // "core/protocol/walk.go:140"
	Function string // "protocol.(*Walk).retire"
}

// mostFrames bounds what is read of a stack.
const mostFrames = 100

// IsPanicking reports whether a panic has started the deferred function that calls it. It does not recover.
func IsPanicking() bool {
	const deferredAndItsCaller = 4 // The compiler may put a wrapper between them.
	stack := make([]uintptr, deferredAndItsCaller)
	frames := runtime.CallersFrames(stack[:runtime.Callers(2, stack)])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if frame.Function == "runtime.gopanic" {
			return true
		}
	}
	return false
}

// PanicCallers returns the callers of the current panic, the innermost first, without those in Go's standard
// library. Call it in the deferred function that recovers.
func PanicCallers() (callers []Caller) {
	_, thisFile, _, _ := runtime.Caller(0)
	root := strings.TrimSuffix(thisFile, "internal/failures/stack.go")
	stack := make([]uintptr, mostFrames)
	frames := runtime.CallersFrames(stack[:runtime.Callers(0, stack)])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		file, isOurs := strings.CutPrefix(frame.File, root)
		host, _, hasPath := strings.Cut(frame.Function, "/")
		switch {
		case frame.Function == "runtime.gopanic":
			callers = nil // The frames so far are those that recover.
			continue
		case isOurs:
		case hasPath && strings.Contains(host, "."): // It is in another module.
			file = path.Join(path.Base(path.Dir(file)), path.Base(file))
		default:
			continue
		}
		callers = append(callers, Caller{fmt.Sprint(file, ":", frame.Line), path.Base(frame.Function)})
	}
	return callers
}
