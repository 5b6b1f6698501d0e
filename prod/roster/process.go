// Package roster lets the processes of a cluster know each other. Each keeps one leased row, a Process,
// and reads those of the others.
//
//	roster.go    writes and reads the rows
//	identity.go  refuses a request of a process that has no row here
//	checks.go    finds out which buckets and servers a process reaches
//	aside.go     decides whether it should leave its work to the others
//	outcomes.go  counts what becomes of clients' requests
//	problems.go  tells operators
//
// Only identity.go protects records. A wrong decision elsewhere costs a failover.
package roster

import (
	"context"
	"encoding/json"
	"strings"

	"nova/core"
	"nova/core/keys"
	"nova/prod/meta"
)

// Process is what a process says of itself.
type Process struct {
	ID      string  `json:"id"`            // of this start of the process
	Name    string  `json:"name"`          // of its first star, or of its auditor
	URL     string  `json:"url,omitempty"` // "": it has no star
	Audits  bool    `json:"audits,omitempty"`
	Started core.Ms `json:"started_ms"`
	Written core.Ms `json:"written_ms"`

	Stopping  bool     `json:"stopping,omitempty"`
	Aside     string   `json:"stands_aside,omitempty"`    // why it leaves its work to the others
	Isolated  bool     `json:"-"`                         // it has lost the metastore, and another server has not
	Slow      bool     `json:"slow_metastore,omitempty"`  // its reads of the roster have been slow, so it is not ready
	Failing   []string `json:"failing_buckets,omitempty"` // sorted
	Lost      int      `json:"lost_buckets,omitempty"`    // how many are failing, once that has lasted
	Checks    int      `json:"bucket_checks,omitempty"`   // how often it has tried to write to every bucket
	Unreached []string `json:"unreached,omitempty"`       // IDs of servers

	Leads    int     `json:"led_streams"`
	Forwards float64 `json:"forwards_per_second"`
	Failures string  `json:"failures,omitempty"` // of clients' requests, if they last

	Settings map[string]string `json:"settings,omitempty"` // by flag: those on which all servers must agree

	BackupEvery core.Ms `json:"backup_every_ms,omitempty"` // 0: it has no auditor

	rev int64 // of the row
}

// IsServer reports whether the process has stars.
func (m *Process) IsServer() bool { return m.URL != "" }

// Works reports whether the process takes streams or duties.
func (m *Process) Works() bool { return !m.Stopping && m.Aside == "" }

// canReplace reports whether the process works, and lacks nothing that another has.
func (m *Process) canReplace(other *Process) bool {
	return m.Works() && m.Lost <= other.Lost && (!m.Slow || other.Slow || m.Lost < other.Lost)
}

// processKey lies in the audit log, where every release accepts pages that it cannot decode.
func processKey(id string) string { return keys.Diary("member."+id, 1) }

// maxProcesses bounds the rows that are read.
const maxProcesses = 1000

// Read returns the live processes.
func Read(ctx context.Context, meta meta.Database) (all []Process, err error) {
	err = ReadPublished(ctx, meta, processKey, maxProcesses, func(m Process, rev int64) {
		m.rev = rev
		all = append(all, m)
	})
	return all, err
}

// ReadPublished decodes the rows that processes keep in the audit log, under keys made of their names.
func ReadPublished[Row any](ctx context.Context, meta meta.Database, key func(process string) string, limit int, each func(_ Row, rev int64)) error {
	nameless := key("")
	prefix := nameless[:strings.LastIndex(nameless, "/")] // without the number of the page
	page, err := meta.Rows(ctx, 0, prefix, keys.PrefixEnd(prefix), limit)
	for _, row := range page.Rows {
		var decoded Row
		if json.Unmarshal([]byte(row.Val), &decoded) == nil { // Otherwise it is a page of an auditor with such a name.
			each(decoded, row.Rev)
		}
	}
	return err
}
