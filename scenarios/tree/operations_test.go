package tree

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
	"testing"
)

// destroyers are the machines that may emit each operation, or name each row,
// with what they may do with it. Whoever else began to would be a new way for
// bytes to go, and needs a proof of its own.
var destroyers = map[string][]string{
	// A slot goes by the trim-check, above the cut by the settlement that published
	// it, and with its whole star by decommission; a settled object by the reap-check
	// and the orphan duty. The absorb never trims. The late sweep repeats deletes of slots.
	// Backups and the log go by the keeper, and what a restore has orphaned by its sweep.
	// A misplaced settled object goes by the repair, once its copy in the home is checked. An incident
	// file goes when newer ones take its place.
	"core.Delete": {"core/admin/move.go", "core/admin/sweep.go", "core/backup/prune.go", "core/backup/term.go", "core/duty/late_slots.go", "core/duty/orphan.go", "core/duty/reapcheck.go", "core/duty/trimcheck.go", "core/incident/keep.go", "core/protocol/fence.go", "core/restore/sweep.go"},
	"core.Abort":  {"core/duty/orphan.go", "core/protocol/publish.go", "core/restore/sweep.go"},
	// A dead star's prefix, and the first slot of each chain. Only the scrub, which deletes nothing,
	// lists the settled objects periodically.
	// Backups list their own objects, and a restore lists the rest once. A settlement lists one
	// page at the end of its chain. The read lease only recognises a listing.
	"core.List": {"core/admin/repair.go", "core/admin/sweep.go", "core/backup/check.go", "core/backup/confirm.go", "core/backup/lease.go", "core/backup/objects.go", "core/backup/prune.go", "core/duty/late_slots.go", "core/incident/keep.go", "core/internal/fanout/fanout.go", "core/protocol/beyond.go", "core/restore/chains.go", "core/restore/generation.go", "core/restore/quick.go", "core/restore/replay.go", "core/restore/sweep.go",
		"core/scrub/backups.go", "core/scrub/findings.go", "core/scrub/strays.go", "core/scrub/window.go"},
	// Of exactly one key's uploads.
	"core.ListUploads":      {"core/duty/late_outputs.go", "core/duty/orphan.go", "core/reclaim/reclaim.go"},
	"core.ListUploadsUnder": {"core/restore/sweep.go"},
	// The trim cursors: made by the mint, moved by the trim-check alone.
	"keys.ChainTrim": {"core/duty/late_slots.go", "core/duty/teardown_round.go", "core/duty/trimcheck.go", "core/restore/settle.go", "core/serve/mint.go"},
	// An intent is announced by a publish, and by nothing else: slots have none. The late sweep
	// and a reclaim put condemned ones.
	"format.Intent": {"core/duty/late_outputs.go", "core/duty/orphan.go", "core/plan/ready.go", "core/protocol/announce.go", "core/protocol/publish.go", "core/reclaim/reclaim.go"},
}

// kinds are those by which an operation could be built without its
// constructor, and other constructors of the same kind.
var kinds = map[string]string{"core.KDelete": "core.Delete", "core.KList": "core.List", "core.ListChain": "core.List", "core.KAbort": "core.Abort", "core.KListUploads": "core.ListUploads"}

// Spec ND5, R58.
func TestWhoDestroysAndWhoLists(t *testing.T) {
	t.Chdir(root)
	found := map[string][]string{}
	sources(t, func(file, pkg string, src []byte) {
		if !strings.HasPrefix(pkg, "core/") || pkg == "core/guard" || strings.HasSuffix(file, "_test.go") {
			return // The guard recognises operations, and sends none.
		}
		f, err := parser.ParseFile(token.NewFileSet(), file, src, parser.SkipObjectResolution)
		if err != nil {
			t.Errorf("%s: %v", file, err)
			return
		}
		ast.Inspect(f, func(n ast.Node) bool {
			x, ok := n.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			if p, ok := x.X.(*ast.Ident); ok {
				name := p.Name + "." + x.Sel.Name
				if of, ok := kinds[name]; ok {
					name = of
				}
				if _, ok := destroyers[name]; ok && !slices.Contains(found[name], file) {
					found[name] = append(found[name], file)
				}
			}
			return true
		})
	})
	for name, want := range destroyers {
		got := found[name]
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("%s is used by %v, and may be by %v", name, got, want)
		}
	}
}
