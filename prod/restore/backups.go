package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/cluster"
)

// Backup describes one whole backup of the metastore.
type Backup struct {
	Key        string  `json:"key"` // of its manifest
	Generation uint32  `json:"generation"`
	Revision   int64   `json:"revision"`
	Began      core.Ms `json:"began_ms"`
	Took       core.Ms `json:"took_ms"`
	Rows       int64   `json:"rows"`
	Bytes      int64   `json:"bytes"`
	Problem    string  `json:"problem,omitempty"` // why its manifest cannot be read
}

func describeBackup(b keys.Backup, m format.Manifest) Backup {
	return Backup{Key: b.Manifest(), Generation: b.Generation, Revision: b.Rev, Began: b.Began, Took: m.Took, Rows: m.Rows, Bytes: m.Bytes}
}

// BackUp takes a backup now.
func BackUp(ctx context.Context, c *cluster.Cluster) (Backup, error) {
	b, err := c.TakeBackup(ctx)
	if err != nil {
		return Backup{}, err
	}
	return describeBackup(b.Name, b.Manifest), nil
}

// Backups lists the whole backups, newest first.
func Backups(ctx context.Context, c *cluster.Buckets) ([]Backup, error) {
	list, err := c.ListBackups(ctx)
	all := make([]Backup, len(list.Backups))
	for i, b := range list.Backups {
		m, err := c.ReadManifest(ctx, b)
		if all[i] = describeBackup(b, m); err != nil {
			all[i].Problem = err.Error()
		}
	}
	return all, err
}

// BackupVerdict is what VerifyBackups has found.
type BackupVerdict struct {
	Backups    int      `json:"backups"`
	Rows       int64    `json:"rows"`
	LogObjects int      `json:"log_objects"`
	Problems   []string `json:"problems"`
}

// VerifyBackups reads the retained backups and the change log since, as a restore would.
func VerifyBackups(ctx context.Context, c *cluster.Buckets) (v BackupVerdict, err error) {
	var verified []keys.Backup
	for range cluster.BackupTries { // An auditor may delete a backup while it is read.
		list, err := c.ListBackups(ctx)
		retained := list.Restorable()
		if err != nil || len(retained) == 0 {
			return v, cmp.Or(err, cluster.ErrNoBackupFound)
		}
		if slices.Equal(retained, verified) {
			break
		}
		v, verified = BackupVerdict{Backups: len(retained), Problems: []string{}}, retained
		if len(retained) < backup.Retained {
			v.Problems = append(v.Problems, "there is only one backup")
		}
		for _, b := range retained {
			verifyBackup(ctx, c, b, &v)
		}
		for _, store := range c.Stores.ByClass[core.Standard] {
			_ = verifyLog(ctx, c, store, retained[len(retained)-1], &v) // It is among the problems.
		}
		slices.Sort(v.Problems) // Several stores list the same log object.
		if v.Problems = slices.Compact(v.Problems); len(v.Problems) == 0 {
			break
		}
	}
	return v, ctx.Err()
}

func verifyBackup(ctx context.Context, c *cluster.Buckets, b keys.Backup, v *BackupVerdict) {
	m, err := c.ReadManifest(ctx, b)
	if err != nil {
		v.Problems = append(v.Problems, err.Error())
		return
	}
	parts := make([]string, m.Parts)
	for i := range m.Parts {
		parts[i] = b.Part(i)
	}
	rows, problems, _ := countRows(ctx, c, parts, 2)
	if problems == nil && rows != m.Rows {
		problems = []string{fmt.Sprintf("%s counts %d rows, and its parts have %d", b.Manifest(), m.Rows, rows)}
	}
	v.Rows, v.Problems = v.Rows+rows, append(v.Problems, problems...)
}

// verifyLog adds to a verdict. It also returns an error if some of the problems are only a lack of answers.
func verifyLog(ctx context.Context, c *cluster.Buckets, store core.Store, since keys.Backup, v *BackupVerdict) (undecided error) {
	var listed []string
	var links []backup.Link
	for after, more := keys.LogEnd(since.Generation, since.Rev), true; more; {
		page, err := c.Routes[store].Do(ctx, core.List(store, keys.LogsPrefix, after, 1000), nil)
		if page.Outcome != core.OK {
			v.Problems = append(v.Problems, fmt.Sprintf("the change log in %s cannot be listed: %v", c.NameStore(store), err))
			return errors.Join(fmt.Errorf("the change log in %s cannot be listed: %w", c.NameStore(store), cluster.ErrStoreUnavailable), err)
		}
		var objects []string
		for _, item := range page.Items {
			if _, _, err := keys.ParseLog(item.Key); err == nil {
				objects = append(objects, item.Key)
			}
			after = item.Key
		}
		problems, err := readEach(ctx, c, objects, logsAbreast, func(read *backup.Read, t core.Turn, stores []core.Store, key string) core.Verdict {
			object, verdict := read.Log(t, stores, key)
			links = append(links, backup.LinksIn(key, &object, since)...)
			return verdict
		})
		v.LogObjects, v.Problems, more = v.LogObjects+len(objects), append(v.Problems, problems...), page.More
		listed, undecided = append(listed, objects...), cmp.Or(undecided, err)
	}
	_, problems, err := countRows(ctx, c, backup.Unlisted(listed, links), logsAbreast) // Another store may have them.
	v.Problems = append(v.Problems, problems...)
	return cmp.Or(undecided, err)
}

// logsAbreast is how many log objects a check reads at once.
const logsAbreast = 64

// countRows reads parts or log objects: see readEach.
func countRows(ctx context.Context, c *cluster.Buckets, objects []string, abreast int) (n int64, problems []string, undecided error) {
	problems, undecided = readEach(ctx, c, objects, abreast, func(read *backup.Read, t core.Turn, stores []core.Store, key string) core.Verdict {
		rows, v := read.Rows(t, stores, key)
		n += int64(len(rows))
		return v
	})
	return n, problems, undecided
}

// readStep is one step of the read of an object from any of some stores.
type readStep func(read *backup.Read, t core.Turn, stores []core.Store, key string) core.Verdict

// readEach reads objects from the standard stores. undecided is one of the problems that are no damage, or nil.
func readEach(ctx context.Context, c *cluster.Buckets, objects []string, abreast int, step readStep) (problems []string, undecided error) {
	if len(objects) == 0 {
		return nil, nil
	}
	var reads core.Group[backup.Read]
	if _, err := c.RunToVerdict(ctx, func(t core.Turn, e *core.Env) core.Verdict {
		if !reads.Run(t, len(objects), abreast, func(i int, read *backup.Read, t core.Turn) bool {
			v := step(read, t, e.Stores.ByClass[core.Standard], objects[i])
			if v != core.Working && v != core.Done {
				err := cluster.ReadError(v, objects[i])
				if problems = append(problems, err.Error()); v != core.Broken {
					undecided = err
				}
			}
			return v != core.Working
		}) {
			return core.Working
		}
		return core.Done
	}); err != nil {
		return append(problems, err.Error()), err
	}
	return problems, undecided
}
