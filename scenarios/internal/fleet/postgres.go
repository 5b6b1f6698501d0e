package fleet

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"nova/core/keys"
)

// metastoreVariables name the fleet's metastore to a process.
func (f *Fleet) metastoreVariables() []string {
	if f.Postgres == nil && f.Etcd == nil {
		return nil
	}
	if f.Postgres == nil {
		return []string{"NOVA_ETCD=" + f.Etcd.Endpoints()[0]}
	}
	all := []string{"NOVA_POSTGRES=" + f.Postgres.URL()}
	if f.config.QuotaBytes > 0 {
		all = append(all, fmt.Sprint("NOVA_POSTGRES_QUOTA_MIB=", f.config.QuotaBytes>>20))
	}
	if f.config.CompactEvery > 0 {
		all = append(all, fmt.Sprint("NOVA_POSTGRES_HISTORY=", f.config.CompactEvery))
	}
	return all
}

// Number runs a query on PostgreSQL that returns an integer.
func (f *Fleet) Number(query string) int64 {
	f.tb.Helper()
	n, err := strconv.ParseInt(f.Postgres.SQL(query), 10, 64)
	must(f.tb, err)
	return n
}

func (f *Fleet) postgresRows(prefix string) int64 {
	end := "\xff"
	if prefix != "" {
		end = keys.PrefixEnd(prefix)
	}
	return f.Number(fmt.Sprintf(`SELECT count(*) FROM nova.kv WHERE key >= '\x%x' AND key < '\x%x'`, prefix, end))
}

// TableBytes is the size of the files of a table, such as kv or past, and of its indexes.
func (f *Fleet) TableBytes(table string) int64 {
	return f.Number("SELECT pg_total_relation_size('nova." + table + "')")
}

// KillMetastore sends SIGKILL to PostgreSQL or etcd.
func (f *Fleet) KillMetastore() {
	if f.Postgres != nil {
		f.Postgres.Kill()
	} else {
		f.KillEtcd()
	}
}

// EmptyMetastore starts PostgreSQL or etcd again, without the cluster.
func (f *Fleet) EmptyMetastore() {
	if f.Postgres != nil {
		f.Postgres.Restart()
		f.Postgres.SQL("DROP SCHEMA nova CASCADE")
	} else {
		f.DeleteEtcd()
		f.StartEtcd()
	}
}

// postgresProcessorTime is that of the server's processes, also of those that have ended.
func (f *Fleet) postgresProcessorTime() (sum time.Duration) {
	postmaster, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", f.Postgres.PID()))
	must(f.tb, err)
	for _, field := range strings.Fields(string(postmaster))[13:17] { // its own ticks, and its ended children's
		ticks, err := strconv.Atoi(field)
		must(f.tb, err)
		sum += time.Duration(ticks) * 10 * time.Millisecond
	}
	for pid := range strings.FieldsSeq(f.Postgres.SQL("SELECT string_agg(pid::text, ' ') FROM pg_stat_activity")) {
		stat, _ := os.ReadFile("/proc/" + pid + "/schedstat") // The process may have ended.
		var used time.Duration
		if _, err := fmt.Sscan(string(stat), &used); err == nil {
			sum += used
		}
	}
	return sum
}
