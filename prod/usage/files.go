package usage

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"nova/internal/reload"
)

// Files has the state of the files that a process reads again when they change, of the buckets' settings,
// and of the database. The zero value has none.
type Files struct {
	mu      sync.Mutex
	errors  map[string]error    // by the flag that names the file
	dangers map[string][]string // by bucket
	notes   map[string]string   // by subject
}

// Vacuum is the subject of the note about what holds back PostgreSQL's vacuum.
const Vacuum = "PostgreSQL"

// SetNote notes what an operator should know about a subject, although the cluster is healthy; "": nothing.
func (f *Files) SetNote(subject, text string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.notes == nil {
		f.notes = map[string]string{}
	}
	f.notes[subject] = text
}

// noted returns the notes whose subjects have a prefix.
func (f *Files) noted(prefix string) (all []string) {
	if f == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, subject := range slices.Sorted(maps.Keys(f.notes)) {
		if text := f.notes[subject]; text != "" && strings.HasPrefix(subject, prefix) {
			all = append(all, fmt.Sprintf("%s: %.1000s", subject, text))
		}
	}
	return all
}

// Set notes why the file of a flag cannot be used; nil: it can.
func (f *Files) Set(flag string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.errors == nil {
		f.errors = map[string]error{}
	}
	f.errors[flag] = err
}

// SetDangers notes the unsafe settings of a bucket.
func (f *Files) SetDangers(bucket string, dangers []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.dangers == nil {
		f.dangers = map[string][]string{}
	}
	f.dangers[bucket] = dangers
}

// unsafeBuckets describes each bucket that has unsafe settings.
func (f *Files) unsafeBuckets() (all []string) {
	if f == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, bucket := range slices.Sorted(maps.Keys(f.dangers)) {
		if dangers := f.dangers[bucket]; len(dangers) > 0 {
			all = append(all, fmt.Sprintf("bucket %s is unsafe: %.1000s", bucket, strings.Join(dangers, "; ")))
		}
	}
	return all
}

// problems describes the unsafe buckets, and the files that cannot be used.
func (f *Files) problems(host string) (all []string) {
	if f == nil {
		return nil
	}
	all = f.unsafeBuckets()
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, flag := range slices.Sorted(maps.Keys(f.errors)) {
		if err := f.errors[flag]; errors.As(err, new(reload.Problem)) {
			all = append(all, fmt.Sprintf("on %s, %.500s", host, err))
		} else if err != nil {
			except := map[string]string{"tokens": ", except for deleted tokens,"}[flag]
			all = append(all, fmt.Sprintf("a process on %s cannot use its --%s, and keeps the file's previous contents%s until it is corrected: %.400s", host, flag, except, err))
		}
	}
	return all
}

// count returns how many files of --tokens and --tls-cert cannot be used, and how many other problems there are.
func (f *Files) count() (unusable, others float64) {
	if f == nil {
		return 0, 0
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for flag, err := range f.errors {
		switch {
		case err == nil:
		case (flag == "tokens" || flag == "tls-cert") && !errors.As(err, new(reload.Problem)):
			unusable++
		default:
			others++
		}
	}
	return unusable, others
}
