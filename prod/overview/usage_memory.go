package overview

import (
	"cmp"
	"fmt"
	"slices"

	"nova/core"
	"nova/prod/internal/pressure"
)

const (
	// warnRowsPercent is the share of Usage.MostRows from which a status warns.
	warnRowsPercent = 80
	// longWindow is an undo window whose reap-checks can outnumber the other rows.
	longWindow = 60 * minute
)

func (u *Usage) allRows() (rows int64) {
	for _, r := range u.Rows {
		rows += r.Rows
	}
	return rows
}

func (u *Usage) rowsOf(kind string) int64 {
	if i := slices.IndexFunc(u.Rows, func(r RowUsage) bool { return r.Kind == kind }); i >= 0 {
		return u.Rows[i].Rows
	}
	return 0
}

// heapProblems needs only the server's report, since an overloaded server may not count its rows in time.
func (u *Usage) heapProblems() []string {
	if problem := pressure.MemoryProblem(core.Space{MostRows: u.MostRows, Heap: u.Heap}); problem != "" {
		return []string{problem}
	}
	return nil
}

// memoryProblems warns before the rows of an etcd inside a server outgrow that server's memory.
func (u *Usage) memoryProblems() []string {
	rows := u.allRows()
	if u.MostRows == 0 || rows*100 < u.MostRows*warnRowsPercent {
		return nil
	}
	most := slices.MaxFunc(u.Rows, func(a, b RowUsage) int { return cmp.Compare(a.Rows, b.Rows) }).Kind
	cause, advice := "Most are of the kind "+most, "delete streams"
	switch markers := u.rowsOf("markers"); {
	case u.window >= longWindow && markers >= rows/4:
		cause = fmt.Sprintf("%d are markers, which each rewrite leaves for twice the undo window of %s", markers, Span(u.window))
		advice = "shorten --undo-window, raise --denorm-age-cap"
	case most == "spans" || most == "markers":
		advice = "check that no duty is paused or behind"
	case most == "tokens":
		advice = "revoke tokens"
	}
	return []string{fmt.Sprintf("the metastore has %d%% of the %d rows that fit into the server's memory, and more make it slow. "+
		"%s: raise --memory-mib, %s, or move to PostgreSQL", 100*rows/u.MostRows, u.MostRows, cause, advice)}
}
