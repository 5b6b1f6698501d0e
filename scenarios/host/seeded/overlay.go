package main

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

//go:embed baton.go.txt
var baton string

// fittingRelease is the release of Go for which the edits were written.
const fittingRelease = "go1.27.5"

// edit replaces the anchor in a file of the standard library. The anchor must occur once, or at
// least once if all is set.
type edit struct {
	file, anchor string
	with         string // @ is the anchor
	all          bool
}

const mapsFolder = "internal/runtime/maps/"

// addressHash keeps addresses out of the order of a map.
const addressHash = `const maxTableCapacity = 8192

// seededHash is 0 for a key that may be an address: such a map is a list, of at most 7168 keys.
func seededHash(typ *abi.MapType, key unsafe.Pointer, _ uintptr) uintptr {
	switch typ.Key.Kind() {
	case abi.Pointer, abi.UnsafePointer, abi.Chan, abi.Interface:
		return 0
	}
	return (typ.Hasher)(key, 0)
}
`

// poolStack ends the declaration of sync.Pool. The next Get returns what was put last, so that a use after Put shows.
const poolStack = `	New func() any
	stack []any
	bubble uint64
}

func (p *Pool) isSeeded() bool {
	bubble := runtime.SeededBubble()
	if bubble != 0 && bubble != p.bubble {
		p.stack, p.bubble = nil, bubble
	}
	return bubble != 0
}

func (p *Pool) pop() (x any) {
	if n := len(p.stack); n > 0 {
		x, p.stack = p.stack[n-1], p.stack[:n-1]
	} else if p.New != nil {
		x = p.New()
	}
	return x
}
`

func edits() []edit {
	once := func(file, anchor, with string) edit { return edit{file: file, anchor: anchor, with: with} }
	all := []edit{
		// One goroutine of the bubble holds the baton. The others wait in a queue of their own.
		once("runtime/synctest.go", "\tgp.bubble = bubble\n\tdefer func() {\n",
			"\tseededBegin(gp, bubble)\n@\t\tseededEnd(gp)\n"),
		once("runtime/proc.go", "func runqput(pp *p, gp *g, next bool) {\n", "@if seededReady(gp) { return }\n"),
		once("runtime/proc.go", "// Schedule it back, never returns.\n\t\t}\n\t}\n", "@seededParked(gp)\n"),
		once("runtime/proc.go", "\tgdestroy(gp)\n\tschedule()\n", "gdestroy(gp)\nseededPass(gp)\nschedule()\n"),
		once("runtime/proc.go", "func gosched_m(gp *g) {\n", "@seededGosched(gp)\n"),
		once("runtime/coro.go", "\tsetGNoWB(&mp.curg, gnext)\n", "seededSwitch(gp, gnext)\n@"),

		// The seed decides among ready cases, and among timers of one instant.
		once("runtime/select.go", "cheaprandn(uint32(norder + 1))", "seededSelect(uint32(norder + 1))"),
		once("runtime/time.go", "t.rand = cheaprand()", "t.rand = seededTimer()"),
		// A select starts its timers in the seed's order, and not in that of their addresses.
		once("runtime/select.go", "\t\tif c.timer != nil {\n\t\t\tblockTimerChan(c)\n\t\t}\n",
			"}\nfor _, casei := range pollorder {\nc = scases[casei].c\n@"),

		// The clock goes on while a goroutine waits for a mutex, whose holder may wait for the clock.
		once("runtime/runtime2.go", "var isIdleInSynctest = [len(waitReasonStrings)]bool{\n", "@waitReasonSyncMutexLock: true,\n"),

		// A mutex starves by the bubble's clock, and another goroutine may run just before Lock.
		once("runtime/sema.go", "func internal_sync_nanotime() int64 {\n",
			"@if seededHere() { return getg().bubble.now }\n"),
		once("sync/mutex.go", "\tisync \"internal/sync\"\n", "\t\"internal/runtime/sys\"\n@\t\"runtime\"\n"),
		once("sync/mutex.go", "func (m *Mutex) Lock() {\n", "//go:noinline\n@runtime.SeededYield(sys.GetCallerPC())\n"),

		// What a pool holds depends on the collector and on earlier runs. In a bubble it is a stack instead.
		once("sync/pool.go", "\tNew func() any\n}\n", poolStack),
		once("sync/pool.go", "func (p *Pool) Put(x any) {\n", "@if x != nil && p.isSeeded() { p.stack = append(p.stack, x); return }\n"),
		once("sync/pool.go", "func (p *Pool) Get() any {\n", "@if p.isSeeded() { return p.pop() }\n"),

		// Each request to a store has a new goroutine, and growing their stacks would take a fifth of a run.
		once("runtime/stack.go", "startingStackSize uint32 = fixedStack", "startingStackSize uint32 = 32 << 10"),
		once("runtime/stack.go", "debug.adaptivestackstart == 0", "true"),
		once("runtime/stack.go", "debug.gcshrinkstackoff > 0", "true"),

		once("math/rand/rand.go", "runtime_rand runtime.rand\n", "runtime_rand runtime.seededRand\n"),
		once("math/rand/v2/rand.go", "runtime_rand runtime.rand\n", "runtime_rand runtime.seededRand\n"),

		// The order of a map depends on neither the process nor an address.
		once(mapsFolder+"runtime_alg.go", "key[i] = bootstrapRand()", "key[i] = (uint64(i) + 1) * 0x9e3779b97f4a7c15"),
		once(mapsFolder+"runtime_alg.go", "uintptr(bootstrapRand())", "uintptr((uint64(i) + 1) * 0x9e3779b97f4a7c15)"),
		once("runtime/rand.go", "func maps_rand() uint64 {\n", "@if seededHere() { return seeded.maps }\n"),
		once("internal/sync/hashtriemap.go", "uintptr(runtime_rand())", "1"),
		once(mapsFolder+"table.go", "const maxTableCapacity = 1024\n", addressHash),
	}
	for _, f := range []string{"map", "table", "runtime"} {
		all = append(all, edit{file: mapsFolder + f + ".go", anchor: "typ.Hasher(", with: "seededHash(typ, ", all: true})
	}
	for _, f := range []string{"runtime_fast32", "runtime_fast64", "runtime_faststr"} {
		all = append(all, edit{
			file: mapsFolder + f + ".go", anchor: "if memHashAESImplemented && UseAeshash {", all: true,
			with: "if k := key; true { hash = seededHash(typ, abi.NoEscape(unsafe.Pointer(&k)), 0) } else @",
		})
	}
	return all
}

// misfit explains that the overlay cannot be used with a toolchain.
func (t toolchain) misfit(cause error) error {
	return fmt.Errorf("the overlay for seeded runs was written for %s and does not fit %s: %w\n"+
		"Install %[1]s from https://go.dev/dl, or adapt scenarios/host/seeded/overlay.go. "+
		"go test ./scenarios/host needs no overlay, but its runs do not repeat", fittingRelease, t.GOVERSION, cause)
}

// editedFiles returns the changed sources of the standard library, by path.
func (t toolchain) editedFiles() (map[string]string, error) {
	files := map[string]string{filepath.Join(t.GOROOT, "src/runtime/seeded.go"): baton}
	for _, e := range edits() {
		path := filepath.Join(t.GOROOT, "src", e.file)
		if _, read := files[path]; !read {
			text, err := os.ReadFile(path)
			if errors.Is(err, fs.ErrNotExist) {
				return nil, t.misfit(err)
			} else if err != nil {
				return nil, err
			}
			files[path] = string(text)
		}
		if n := strings.Count(files[path], e.anchor); n == 0 || n > 1 && !e.all {
			return nil, t.misfit(fmt.Errorf("%s has %q %d times", e.file, e.anchor, n))
		}
		files[path] = strings.ReplaceAll(files[path], e.anchor, strings.ReplaceAll(e.with, "@", e.anchor))
	}
	return files, nil
}

// overlay is the file that go build takes as -overlay.
type overlay struct{ Replace map[string]string }

// writeOverlay writes the changed sources into dir, and returns the file that lists them together
// with those of another overlay, if one is named.
func (t toolchain) writeOverlay(dir, other string) (string, error) {
	files, err := t.editedFiles()
	if err != nil {
		return "", err
	}
	merged := overlay{Replace: map[string]string{}}
	if other != "" {
		text, err := os.ReadFile(other)
		if err != nil {
			return "", err
		}
		if err := json.Unmarshal(text, &merged); err != nil {
			return "", fmt.Errorf("%s: %w", other, err)
		}
	}
	for path, text := range files {
		name := strings.ReplaceAll(strings.TrimPrefix(path, t.GOROOT), "/", "_")
		merged.Replace[path] = filepath.Join(dir, name)
		if err := os.WriteFile(merged.Replace[path], []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(merged)
	if err != nil {
		return "", err
	}
	index := filepath.Join(dir, "overlay.json")
	return index, os.WriteFile(index, text, 0o600)
}
