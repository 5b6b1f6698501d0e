package tree

import (
	"fmt"
	"go/ast"
	"go/build/constraint"
	"go/parser"
	"go/token"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "nova"

const (
	// testkit holds the helpers of tests. No program imports it.
	testkit = "internal/testkit/..."
	// memstores implements interfaces of prod over sim/world.
	memstores = "internal/testkit/memstores"
)

// layer says what the packages of one folder may import of this module, and of
// the world outside. The first layer whose folder holds a package counts.
type layer struct {
	folder  string   // "core/plan": this package; "sim/...": everything below as well
	may     []string // folders of this module
	tests   []string // what test files may import besides
	foreign []string // prefixes of foreign modules, "*" for any; tests: see testOnly
	pure    bool     // no impure package of the standard library, no goroutine, no channel
}

// layers says what each folder may import. ARCHITECTURE.md has the outline.
var layers = slices.Concat(outsideProd, product())

var outsideProd = []layer{
	{folder: "core", pure: true, tests: []string{"core/plain", "sim/world"}},
	{folder: "core/plain", may: []string{"core"}},
	{folder: "core/format", pure: true, may: []string{"core"}, tests: []string{"core/plain"}},
	{folder: "core/keys", pure: true, may: []string{"core"}, tests: []string{"core/plain"}},
	{folder: "core/plan", pure: true, may: []string{"core", "core/format", "core/keys"}, tests: []string{"core/plain"}},
	{folder: "core/protocol/...", pure: true, may: []string{"core", "core/format", "core/keys", "core/plan", "core/protocol/..."}, tests: []string{"internal/testkit/machinetest", "core/plain", "sim/world"}},
	{folder: "core/...", pure: true, may: []string{"core/..."}, tests: []string{"internal/testkit/machinetest", "sim/world"}},
	{folder: "internal/drawing"},
	{folder: "internal/inuse"},
	{folder: "internal/latency"},
	{folder: "internal/liveview"},
	{folder: "internal/parallel"},
	{folder: "internal/positions", may: []string{"internal/linefile", "internal/sizes", "internal/wholefile"}, tests: []string{"internal/testkit/memfs", "internal/testkit/steptest"}, foreign: []string{"github.com/google/renameio", "golang.org/x/sys"}},
	{folder: "internal/streak"},
	{folder: "internal/via"},
	{folder: "internal/child"},
	{folder: "internal/components", may: []string{"internal/failures"}},
	{folder: "internal/failures"},
	{folder: "sim/runner", may: []string{"core/law", "faults", "internal/human", "internal/remedy", "sim", "sim/..."}},
	{folder: "internal/testkit/bodies", foreign: []string{"github.com/klauspost/compress"}},
	{folder: "internal/testkit/certtest"},
	{folder: "internal/reload", may: []string{"internal/wholefile"}, foreign: []string{"github.com/aws"}},
	{folder: "internal/remedy"},
	{folder: "internal/testkit/tier/...", may: []string{"internal/testkit/tier"}},
	{folder: "internal/vfs"},
	{folder: "internal/testkit/memfs", may: []string{"internal/vfs"}},
	{folder: "internal/testkit/pebblefs", may: []string{"internal/vfs"}, foreign: []string{"github.com/cockroachdb/pebble"}},
	{folder: "internal/retry"},
	{folder: "internal/sizes"},
	{folder: "internal/shipped", may: []string{"core"}},
	{folder: "internal/testkit/steptest", may: []string{"internal/failures", "internal/sizes", "internal/retry"}, foreign: []string{"pgregory.net/rapid"}},
	{folder: "internal/format0", may: []string{"internal/s2name"}},
	{folder: "internal/testkit/novabin", may: []string{"internal/child"}},
	{folder: "internal/testkit/poll"},
	{folder: "internal/testkit/ports"},
	{folder: "internal/testkit/loads", may: []string{"core", "core/format", "core/keys", "sim/world"}},
	{folder: "internal/testkit/backlog", may: []string{"core", "core/format", "core/keys"}},
	{folder: "internal/testkit/cmdtest", may: []string{testkit}, foreign: []string{"golang.org/x/sys"}},
	{folder: "internal/testkit/pgtest", may: []string{"internal/child", "internal/testkit/ports"}, foreign: []string{"github.com/jackc/pgx"}},
	{folder: "internal/s2name"},
	{folder: "internal/human", foreign: []string{"github.com/dustin/go-humanize"}},
	{folder: "internal/linefile", may: []string{"internal/wholefile"}, foreign: []string{"golang.org/x/text"}},
	{folder: "internal/wholefile"},
	{folder: "internal/loadgen"},
	{folder: "internal/testkit/machinetest", may: []string{"core", "core/format", "core/keys", "core/law", "internal/newcluster", "sim/world"}},
	{folder: memstores, may: []string{"core/...", "prod/store/provider", "prod/meta", "prod/driver", "prod/store", "sim/checks", "sim/world"}, foreign: []string{"k8s.io/utils"}},
	{folder: "internal/testkit/clustertest", may: []string{"core", "internal/remedy", "internal/shipped", memstores, "prod/cluster", "prod/driver", "prod/meta"}},
	{folder: "internal/testkit/servertest", may: []string{"prod/cluster", "prod/server"}},
	{folder: "internal/testkit/embeddedtest", may: []string{"prod/embedded"}, foreign: []string{"go.etcd.io"}},
	{folder: "internal/testkit/memory", may: []string{"core/...", "internal/s2name", "prod/api", "prod/s2"}},
	{folder: "internal/newcluster", may: []string{"core", "core/format", "core/keys", "core/plan"}},
	{folder: "internal/model", pure: true},
	{folder: "faults/mutants", may: []string{"internal/failures", "core/...", "faults/..."}, tests: []string{"internal/components", "sim"}},
	{folder: "faults/...", may: []string{"core/...", "faults/..."}},
	{folder: "sim/world", may: []string{"core/..."}, foreign: []string{"github.com/tidwall/btree"}},
	{folder: "sim", may: []string{"internal/failures", "internal/human", "internal/shipped", "core/...", "core/plain", "faults/...", "sim/world"}, tests: []string{"sim/runner", "sim/..."}},
	{folder: "sim/checks", may: []string{"core/...", "sim", "sim/world"}, tests: []string{"faults"}},
	{folder: "sim/clients", may: []string{"core/...", "faults", "sim", "sim/checks", "sim/internal/erasures", "sim/internal/lateness", "sim/internal/oracle", "sim/internal/restores", "sim/internal/scrubs", "sim/internal/trials", "sim/world"}},
	{folder: "sim/internal/lateness", may: []string{"core", "core/format", "core/keys", "core/law", "sim", "sim/checks", "sim/world"}},
	{folder: "sim/internal/oracle", may: []string{"core/...", "faults", "internal/model", "sim", "sim/checks", "sim/world"}},
	{folder: "sim/internal/weeks", may: []string{"core/...", "faults", "internal/shipped", "sim", "sim/world"}, tests: []string{"internal/testkit/loads"}},
	{folder: "sim/record", may: []string{"internal/linefile", "internal/wholefile", "core/...", "faults", "sim", "sim/world"}, tests: []string{"sim/clients"}},
	{folder: "sim/coverage", may: []string{"core/...", "faults/...", "sim"}, tests: []string{"sim/clients"}},
	{folder: "sim/replay", may: []string{"internal/human", "internal/wholefile", "core/...", "core/plain", "faults/...", "sim/..."}},
	{folder: "sim/...", may: []string{"internal/failures", "internal/human", "internal/newcluster", "core/...", "core/plain", "internal/drawing", "faults/...", "sim/..."}, foreign: []string{"github.com/tidwall/btree", "golang.org/x/sync"}},
	{folder: "scenarios/...", may: []string{"..."}, foreign: []string{"*"}},
	{folder: "cmd/...", may: []string{"..."}, foreign: []string{"*"}},
}

// above, in the table of prod, stands for every earlier row. belowAPI leaves out the HTTP API.
const above, belowAPI = "above", "above, except the API"

// prodTable says what each package of prod may import of prod, beside its own subfolders. ARCHITECTURE.md has its job.
var prodTable = []layer{
	{folder: "s2"},
	{folder: "client/...", may: []string{"s2"}},
	{folder: "budget"},
	{folder: "journal"},
	{folder: "start", pure: true},
	{folder: "meta"},
	{folder: "meta/leases", pure: true},
	{folder: "meta/etcd", may: []string{"meta"}},
	{folder: "meta/postgres", may: []string{"meta"}, foreign: []string{"github.com/jackc"}},
	{folder: "meta/pebble", may: []string{"meta", "meta/leases"}, foreign: []string{"github.com/cockroachdb/pebble"}, tests: []string{"sim/world"}},
	{folder: "meta/pebble/etcdsocket", may: []string{"meta/pebble", "meta/etcd"}},
	{folder: "driver", may: []string{"meta", "budget"}},
	{folder: "store/provider"},
	{folder: "store/azure", may: []string{"store/provider"}},
	{folder: "store/gcs", may: []string{"store/provider"}},
	{folder: "store", may: []string{"driver", "store/provider"}},
	{folder: "store/dir", may: []string{"store", "driver"}},
	{folder: "store/seeds"},
	{folder: "cache", may: []string{"store/...", "driver"}},
	{folder: "mirror", may: []string{"store/...", "driver"}},
	{folder: "conformance", may: []string{"store", "driver", "meta"}},
	{folder: "datadir", may: []string{"meta/...", "store/..."}},
	{folder: "embedded", may: []string{"datadir"}},
	{folder: "roster", may: []string{"meta"}},
	{folder: "access/tenant", pure: true},
	{folder: "access", may: []string{"access/tenant", "roster", "s2"}},
	{folder: "pressure/...", may: []string{"access/...", "driver", "meta"}},
	{folder: "usage", may: []string{above}},
	{folder: "auditlog", may: []string{"meta", "meta/leases"}},
	{folder: "gate", may: []string{"driver", "meta"}},
	{folder: "api/...", may: []string{"access/...", "budget", "roster", "s2"}},
	{folder: "star/records", may: []string{belowAPI}},
	{folder: "star/ingest", may: []string{belowAPI}},
	{folder: "star/readahead", may: []string{belowAPI}},
	{folder: "cluster", may: []string{"access/...", "auditlog", "budget", "cache", "driver", "gate", "journal", "meta", "mirror", "pressure/...", "store", "usage"}},
	{folder: "proof", may: []string{"auditlog", "cluster", "s2", "usage"}},
	{folder: "star/...", may: []string{belowAPI}},
	{folder: "auditor", may: []string{belowAPI}},
	{folder: "admin/...", may: []string{belowAPI}},
	{folder: "restore/...", may: []string{belowAPI}},
	{folder: "streams", may: []string{above}},
	{folder: "status", may: []string{above}},
	{folder: "server", may: []string{above}},
	{folder: "transfer", may: []string{above}},
	{folder: "seeds"},
}

// forProd is what every package of prod may import outside it, unless it is pure.
var forProd = []string{
	"core/...", "internal/child", "internal/drawing", "internal/format0", "internal/human", "internal/inuse", "internal/latency",
	"internal/linefile", "internal/liveview", "internal/parallel", "internal/positions", "internal/reload", "internal/remedy", "internal/retry", "internal/s2name",
	"internal/shipped", "internal/sizes", "internal/streak", "internal/vfs", "internal/via", "internal/wholefile",
}

// product returns the layers of prodTable.
func product() (all []layer) {
	var earlier []string
	for _, row := range prodTable {
		l := layer{folder: "prod/" + row.folder, pure: row.pure, may: []string{"core", "core/format", "core/keys"}}
		if !l.pure {
			l.may, l.foreign = append([]string{l.folder}, forProd...), row.foreign
			if l.foreign == nil {
				l.foreign = []string{"*"}
			}
		}
		l.tests = append([]string{"prod/...", testkit, "internal/loadgen", "internal/model", "internal/newcluster"}, row.tests...)
		for _, other := range row.may {
			switch other {
			case above:
				l.may = append(l.may, earlier...)
			case belowAPI:
				l.may = append(l.may, slices.DeleteFunc(slices.Clone(earlier), func(f string) bool { return f == "prod/api/..." })...)
			default:
				l.may = append(l.may, "prod/"+other)
			}
		}
		all, earlier = append(all, l), append(earlier, l.folder)
	}
	return all
}

// testOnly is what any test file may import.
var testOnly = []string{"pgregory.net/rapid", "github.com/google/go-cmp", "github.com/anishathalye/porcupine"}

// impure is what a pure package may not import, with everything below it: what
// reads a clock, draws a number, waits, starts something or does I/O.
var impure = []string{"time", "os", "net", "sync", "context", "math/rand", "crypto/rand", "log", "runtime", "syscall", "unsafe", "plugin", "testing", "io/ioutil", "path/filepath"}

func holds(folder, pkg string) bool {
	if below, ok := strings.CutSuffix(folder, "..."); ok {
		return strings.HasPrefix(pkg+"/", below)
	}
	return folder == pkg
}

func below(list []string, pkg string) bool {
	return slices.ContainsFunc(list, func(p string) bool { return p == "*" || p == pkg || strings.HasPrefix(pkg, p+"/") })
}

func layerOf(pkg string) (layer, bool) {
	i := slices.IndexFunc(layers, func(l layer) bool { return holds(l.folder, pkg) })
	if i < 0 {
		return layer{}, false
	}
	return layers[i], true
}

// judge says why a file of pkg may not import what it imports, or "".
func judge(pkg, imported string, isTest bool) string {
	l, ok := layerOf(pkg)
	if !ok {
		return fmt.Sprintf("%s is in no layer: add it to the table here", pkg)
	}
	inner, ok := strings.CutPrefix(imported, module+"/")
	if imported == module {
		inner, ok = ".", true
	}
	if ok {
		if holds("internal/...", pkg) && holds("prod/...", inner) && !holds(testkit, pkg) { // Whatever the table says.
			return fmt.Sprintf("%s serves several layers, so not even its tests may import %s", pkg, imported)
		}
		if holds(testkit, inner) && !isTest && !holds(testkit, pkg) && !holds("scenarios/...", pkg) {
			return fmt.Sprintf("only the tests of %s may import %s", pkg, imported)
		}
		allowed := l.may
		if isTest {
			allowed = append(slices.Clone(allowed), append(l.tests, pkg, "internal/testkit/tier")...)
		}
		if !slices.ContainsFunc(allowed, func(f string) bool { return holds(f, inner) }) {
			return fmt.Sprintf("%s may not import %s", pkg, imported)
		}
		return ""
	}
	if !strings.Contains(strings.Split(imported, "/")[0], ".") { // the standard library
		if l.pure && !isTest && below(impure, imported) {
			return fmt.Sprintf("%s is pure and may not import %s", pkg, imported)
		}
		return ""
	}
	if below(l.foreign, imported) || isTest && below(testOnly, imported) {
		return ""
	}
	return fmt.Sprintf("%s may not import the foreign %s", pkg, imported)
}

// ignored reports whether a file says that no build takes it.
func ignored(f *ast.File) bool {
	for _, g := range f.Comments {
		for _, c := range g.List {
			if !constraint.IsGoBuild(c.Text) || c.Pos() > f.Package {
				continue
			}
			if x, err := constraint.Parse(c.Text); err == nil && x.String() == "ignore" {
				return true
			}
		}
	}
	return false
}

func TestLayers(t *testing.T) {
	t.Chdir(root)
	seen := map[string]bool{}
	sources(t, func(file, pkg string, src []byte) {
		f, err := parser.ParseFile(token.NewFileSet(), file, src, parser.ImportsOnly|parser.ParseComments)
		if err != nil {
			t.Errorf("%s: %v", file, err)
			return
		}
		if ignored(f) {
			return
		}
		seen[pkg] = true
		if _, ok := layerOf(pkg); !ok {
			t.Errorf("%s: %s is in no layer: add it to the table here", file, pkg)
			return
		}
		for _, spec := range f.Imports {
			imported, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				t.Errorf("%s: %v", file, err)
				continue
			}
			if why := judge(pkg, imported, strings.HasSuffix(file, "_test.go")); why != "" {
				t.Errorf("%s: %s", file, why)
			}
		}
	})
	if !seen["core"] || !seen["sim"] {
		t.Fatalf("the walk found only %v: it does not see the tree", seen)
	}
}

// The core starts nothing and waits for nothing.
func TestTheCoreStartsNothing(t *testing.T) {
	t.Chdir(root)
	sources(t, func(file, pkg string, src []byte) {
		if l, ok := layerOf(pkg); !ok || !l.pure || strings.HasSuffix(file, "_test.go") {
			return
		}
		set := token.NewFileSet()
		f, err := parser.ParseFile(set, file, src, 0)
		if err != nil {
			t.Errorf("%s: %v", file, err)
			return
		}
		ast.Inspect(f, func(n ast.Node) bool {
			switch n.(type) {
			case *ast.GoStmt, *ast.SelectStmt, *ast.SendStmt, *ast.ChanType:
				t.Errorf("%s: a %T in the core", set.Position(n.Pos()), n)
			}
			return true
		})
	})
}

// The table itself is held to what it must refuse.
func TestTheTableRefuses(t *testing.T) {
	for _, c := range []struct {
		pkg, imported string
		test, refused bool
	}{
		{"core", "time", false, true},
		{"core", "strconv", false, false},
		{"core", "time", true, false},
		{"core", "log/slog", false, true},
		{"core/duty", "math/rand/v2", false, true},
		{"core/duty", "nova/core/protocol", false, false},
		{"core/keys", "nova/core/plan", false, true},
		{"core/plan", "nova/core/protocol", false, true},
		{"core/protocol", "nova/core/duty", false, true},
		{"core/duty", "nova/sim/world", false, true},
		{"core/duty", "nova/sim/world", true, false},
		{"core/duty", "nova/sim", true, true},
		{"core/duty", "nova/internal/testkit/machinetest", false, true},
		{"core/duty", "nova/internal/testkit/machinetest", true, false},
		{"core/duty", "pgregory.net/rapid", false, true},
		{"core/duty", "pgregory.net/rapid", true, false},
		{"sim", "nova/prod/driver", false, true},
		{"sim/world", "nova/prod/driver", true, true},
		{"sim", "go.etcd.io/etcd/client/v3", false, true},
		{"sim", "nova/faults", false, false},
		{"sim", "nova/sim/clients", false, true},
		{"sim", "nova/sim/clients", true, false},
		{"sim/checks", "nova/sim/clients", false, true},
		{"sim/record", "nova/sim/clients", false, true},
		{"sim/shrink", "nova/sim/record", false, false},
		{"prod/driver", "nova/sim", false, true},
		{"prod/driver", "nova/sim/world", true, true},
		{"prod/driver", "nova/faults", false, true},
		{"prod/driver", "nova/core/duty", false, false},
		{"faults", "nova/sim", false, true},
		{"faults/boundaries", "nova", false, true},
		{"core/duty", "nova", false, true},
		{"prod/driver", "nova", false, true},
		{"scenarios", "nova/sim", false, false},
		{"scenarios", "nova/prod/store", true, false},
		{"cmd/nova", "nova/sim", false, false},
		{"internal/format0", "nova/prod/s2", false, true},
		{"internal/human", "nova/prod/s2", true, true},
		{"prod/meta/etcd", "nova/prod/meta/postgres", false, true},
		{"prod/driver", "nova/prod/store", false, true},
		{"prod/cluster", "nova/prod/star", false, true},
		{"prod/star/ingest", "nova/prod/cluster", false, true},
		{"prod/star", "nova/prod/api", false, true},
		{"prod/star", "nova/prod/cluster", false, false},
		{"prod/auditor", "nova/prod/admin", false, true},
		{"prod/streams", "nova/prod/api", false, false},
		{"prod/start", "time", false, true},
		{"prod/start", "nova/internal/retry", false, true},
		{"prod/meta/leases", "sync", false, true},
		{"prod/access/tenant", "os", false, true},
		{"prod/internal/new", "fmt", false, true},
		{"prod/cluster", "nova/internal/testkit/memstores", true, false},
		{"cmd/nova", "nova/internal/testkit/memstores", false, true},
		{"cmd/internal/servercmd", "nova/internal/testkit/poll", false, true},
		{"prod/cluster", "nova/prod/transfer", false, true},
		{"elsewhere", "fmt", false, true},
	} {
		if why := judge(c.pkg, c.imported, c.test); (why != "") != c.refused {
			t.Errorf("%s importing %s (test=%v): refused=%v (%s), want %v", c.pkg, c.imported, c.test, why != "", why, c.refused)
		}
	}
}
