package postgres

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

const (
	schemaVersion = 1
	// rowOverhead is about what a row takes besides its key and value, with its index entry.
	rowOverhead = 100
	// oldestServer is the major version that has all the settings of schema.sql.
	oldestServer = 12
)

//go:embed schema.sql
var schemaSQL string

// schemaName admits only what needs no escaping between quotes of any kind.
var schemaName = regexp.MustCompile(`^[a-z0-9_-]{1,63}$`)

// planned leaves the planner only ordered index scans, and has it plan once for each connection. A
// plan that was made for an empty table is then also right for a large one. Unlike a bitmap scan, an
// index scan marks the dead entries that it meets, which keeps queues fast between vacuums.
const planned = `SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off SET jit = off
	SET max_parallel_workers_per_gather = 0 SET plan_cache_mode = force_generic_plan
	SET ` + lockTimeout

// lockTimeout ends a wait before callTimeout does. A backend that waits does not notice that its
// client has gone, so each retry would add another.
const lockTimeout = `lock_timeout = '5s'`

// expand fills in the words in braces.
func (d *Database) expand(sql string) string {
	unsynced := "current_setting('fsync') = 'off'"
	if d.config.AllowFsyncOff {
		unsynced = "false"
	}
	return strings.NewReplacer(
		"{unsynced}", unsynced,
		"{nova}", `"`+d.config.Schema+`"`,
		"{name}", d.config.Schema,
		"{version}", strconv.Itoa(schemaVersion),
		"{overhead}", strconv.Itoa(rowOverhead),
		"{planned}", planned,
		"{tables}", `ARRAY['head', 'kv', 'past', 'lease', 'pin', 'horizon', 'boot']`,
		"{vacuumed}", `autovacuum_vacuum_threshold = 5000, autovacuum_vacuum_cost_delay = 2,
			autovacuum_vacuum_cost_limit = 2000, vacuum_index_cleanup = on,
			autovacuum_analyze_threshold = 2000000000`, // No plan needs statistics.
	).Replace(sql)
}

// prepare makes the first connection. It writes nothing until all checks have passed.
func (d *Database) prepare(ctx context.Context) error {
	c, err := d.pool.take(ctx, ordinary)
	if err != nil {
		return err
	}
	defer d.pool.give(c)
	defer context.AfterFunc(ctx, c.close)()
	err = d.identify(ctx, c, d.run.Load())
	if !errors.Is(err, ErrNoSchema) || !d.config.Create {
		return err
	}
	failed := d.create(c) // The loser of a race fails once the winner has committed.
	err = d.identify(ctx, c, d.run.Load())
	if failed != nil && errors.Is(err, ErrNoSchema) {
		return fmt.Errorf("create the schema: %w", failed)
	}
	return err
}

// create makes the schema in one transaction. IF NOT EXISTS would need the right to create schemas
// also when an administrator has made this one.
func (d *Database) create(c *conn) error {
	const ensure = `DO $$ BEGIN IF to_regnamespace('{nova}') IS NULL THEN CREATE SCHEMA {nova}; END IF; END $$;`
	_, err := c.script(d.expand(ensure + schemaSQL))
	return err
}

// checkServer refuses a server that could lose or reorder commits.
func (d *Database) checkServer(c *conn) error {
	rows, err := c.script(`SELECT current_setting('server_version_num')::int / 10000, current_setting('fsync'),
		current_setting('transaction_isolation'), current_setting('autovacuum')`)
	if err != nil {
		return err
	}
	r := rows[0]
	switch major, _ := strconv.Atoi(r[0]); {
	case major < oldestServer:
		return fmt.Errorf("the server has version %s: upgrade it to %d or later", r[0], oldestServer)
	case r[1] != "on" && !d.config.AllowFsyncOff:
		return errFsync
	case r[2] != "read committed":
		return errIsolation
	case r[3] != "on":
		d.config.Log.Warn("PostgreSQL has autovacuum off, so the tables grow and get slower without bound: set autovacuum = on")
	}
	return nil
}

// checkSchema refuses a schema that this process cannot use.
func (d *Database) checkSchema(c *conn) error {
	rows, err := c.script(d.expand(`SELECT 1 FROM pg_tables WHERE schemaname = '{name}' AND tablename = 'head'`))
	if err != nil {
		return err
	}
	if len(rows) == 0 {
		return ErrNoSchema
	}
	rows, err = c.script(d.expand(`SET LOCAL ` + lockTimeout + `; SELECT version, name FROM {nova}.head`))
	switch {
	case err != nil:
		return err
	case len(rows) != 1:
		return errForeign
	case rows[0][0] != strconv.Itoa(schemaVersion):
		return fmt.Errorf("the schema has version %s, and this program knows version %d: run the release of Nova that made it, or a later one",
			rows[0][0], schemaVersion)
	case rows[0][1] != d.config.Schema:
		return fmt.Errorf("the schema was renamed, and its functions still use the old name: rename it to %q again", rows[0][1])
	}
	rows, err = c.script(d.expand(`SELECT p, t FROM unnest({tables}) t, unnest(ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE']) p
		WHERE NOT has_table_privilege('{nova}.' || t, p) ORDER BY p <> 'SELECT'`))
	if err != nil {
		return err
	}
	if len(rows) > 0 && (rows[0][0] == "SELECT" || !d.config.AllowReader) {
		return fmt.Errorf("permission denied for %s on table %s: %s", rows[0][0], rows[0][1], grantRights)
	}
	d.onlyReads.Store(len(rows) > 0)
	return nil
}
