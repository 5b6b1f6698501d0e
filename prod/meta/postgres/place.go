package postgres

import (
	"context"
	"fmt"
	"time"

	"nova/core"
	"nova/internal/retry"
)

// placeKey is the row that says where the tables were when MarkPlace was last called. It lies above the
// keys that backups and restores cover, and every copy of the database has it.
const placeKey = "\xffplace"

// place describes the tables by what a restart leaves unchanged, and a copy does not. A dump gets another
// file, a promoted copy another timeline, and a copied disk another address.
func (d *Database) place(ctx context.Context) (string, error) {
	const anywhere = `SELECT concat_ws(' ', inet_server_addr(), current_setting('port'), pg_relation_filepath('{nova}.boot')`
	rows, err := d.inspect(ctx, d.reads, anywhere+`, system_identifier, left(pg_walfile_name(pg_current_wal_lsn()), 8)) FROM pg_control_system()`)
	if codeOf(err) != "" { // Some providers withhold these functions.
		rows, err = d.inspect(ctx, d.reads, anywhere+")")
	}
	if err != nil {
		return "", fmt.Errorf("ask PostgreSQL where the tables are: %w", err)
	}
	return rows[0][0], nil
}

// HasMoved reports whether the tables may be a copy of those on which MarkPlace was called. Tables
// without a mark, as release 0.5 leaves them, count as moved unless all their processes had stopped.
func (d *Database) HasMoved(ctx context.Context) (bool, error) {
	marked, err := d.marked(ctx)
	if err != nil {
		return false, err
	}
	if marked != "" {
		place, err := d.place(ctx)
		return marked != place, err
	}
	leases, err := d.inspect(ctx, d.reads, clusterLeases)
	if len(leases) == 0 {
		return false, err
	}
	_ = d.mark(ctx, "unknown") // It outlasts the leases. A database that takes no row cannot end them either.
	return true, nil
}

// HasServed reports whether MarkPlace was last called on these very tables.
func (d *Database) HasServed(ctx context.Context) (bool, error) {
	marked, err := d.marked(ctx)
	if marked == "" {
		return false, err
	}
	place, err := d.place(ctx)
	return marked == place, err
}

// MarkPlace makes later copies of the tables recognisable.
func (d *Database) MarkPlace(ctx context.Context) error {
	place, err := d.place(ctx)
	if err != nil {
		return err
	}
	return d.mark(ctx, place)
}

// elsewhere is the place of tables whose cluster was seen to run on others.
const elsewhere = "elsewhere"

// MarkCopy records, until the next MarkPlace, that the cluster runs on another database.
func (d *Database) MarkCopy(ctx context.Context) error { return d.mark(ctx, elsewhere) }

// IsKnownCopy reports what MarkCopy has recorded.
func (d *Database) IsKnownCopy(ctx context.Context) (bool, error) {
	marked, err := d.marked(ctx)
	return marked == elsewhere, err
}

// marked returns "" if there is no mark.
func (d *Database) marked(ctx context.Context) (string, error) {
	page, err := d.Rows(ctx, 0, placeKey, placeKey+"\x00", 1)
	if len(page.Rows) == 0 {
		return "", err
	}
	return page.Rows[0].Val, nil
}

func (d *Database) mark(ctx context.Context, place string) error {
	marked, err := d.marked(ctx)
	if err == nil && marked != place {
		_, err = (&session{db: d, log: d.config.Log}).Txn(ctx, []core.Write{core.Put(placeKey, place)})
	}
	return err
}

// clusterLeases returns the name and expiry of each lease, except for the locks of servers, which may
// only be starting. A name includes the run, because a restart extends all leases.
const clusterLeases = `SET LOCAL enable_seqscan = off; SET LOCAL jit = off;
	SELECT token || '/' || id, extract(epoch FROM expires) FROM {nova}.boot, {nova}.lease l
	WHERE (SELECT bool_or(get_byte(key, 0) < 255) FROM {nova}.kv WHERE lease IS NOT NULL AND lease = l.id)`

// IsInUse reports whether a process renews a lease on rows of the cluster within some time. A copy has
// the leases of its original, but nobody renews them there.
func (d *Database) IsInUse(ctx context.Context, within time.Duration) (bool, error) {
	expiries := map[string]string{}
	for end := time.Now().Add(within); ; _ = retry.Sleep(ctx, 200*time.Millisecond) {
		leases, err := d.inspect(ctx, d.reads, clusterLeases)
		for _, l := range leases {
			if before, known := expiries[l[0]]; known && before != l[1] {
				return true, nil
			}
			expiries[l[0]] = l[1]
		}
		if len(leases) == 0 || time.Now().After(end) {
			return false, err
		}
	}
}
