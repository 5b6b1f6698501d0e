package admin

import (
	"context"
	"encoding/json"
	"fmt"

	"nova/core"
	"nova/core/keys"
	"nova/core/law"
	"nova/prod/admin/verify"
	"nova/prod/cluster"
)

// Violations is what the last Verify with VerifyOptions.Report has found.
type Violations struct {
	Count     int64        `json:"count"`
	Unwatched int64        `json:"unwatched"` // of them are settled objects or uploads without a watcher
	Found     core.Ms      `json:"found_ms"`
	First     []law.Breach `json:"first"`
}

// mostRecorded bounds Violations.First.
const mostRecorded = 20

// violationsKey is among the diaries, because every release accepts any value there. The row exists
// only while there are violations. Backups leave it out: it says nothing about a restored metastore.
func violationsKey() string { return keys.Diary("verify.violations", 1) }

// RecordedViolations reads the recorded violations.
func RecordedViolations(ctx context.Context, c *cluster.Metadata) (found Violations, err error) {
	row, err := c.Row(ctx, violationsKey())
	if err != nil || row.Rev == 0 {
		return found, err
	}
	if err := json.Unmarshal([]byte(row.Val), &found); err != nil {
		return Violations{}, fmt.Errorf("row %s does not decode, and %s replaces it: %w",
			row.Key, c.Spell.Command("nova verify --quick --report"), err)
	}
	return found, nil
}

// recordViolations replaces the recorded violations by those of a check that began at a revision.
// It does not clear what was recorded since then.
func recordViolations(ctx context.Context, c *cluster.Cluster, v *verify.Verdict, began int64) error {
	found, err := violationsOf(ctx, c.Metadata, v)
	if err != nil {
		return err
	}
	text, err := json.Marshal(found)
	if err != nil {
		return err
	}
	txn := core.Txn(core.Put(violationsKey(), string(text)))
	if found.Count == 0 {
		row, err := c.Row(ctx, violationsKey())
		if err != nil || row.Rev == 0 || row.Rev > began {
			return err
		}
		txn = core.Txn(core.If(row.Version), core.Del(row.Key))
	}
	if err := c.AwaitFirstCheck(ctx); err != nil {
		return err
	}
	h, err := c.HelperHost("verify", c.Log, c.Routes)
	if err != nil {
		return err
	}
	defer h.EndAsCrash() // It holds no lease.
	for range commandTries {
		if r := h.Driver.Do(ctx, txn); r.Outcome == core.OK || r.Outcome == core.Conflict {
			return nil
		}
	}
	return fmt.Errorf("write row %s: %s", violationsKey(), c.WhoIsAway())
}

// violationsOf leaves out the missing bytes of streams that have rows of damage/records. Those have
// their own alert, which ends as soon as the records are back or given up.
func violationsOf(ctx context.Context, c *cluster.Metadata, v *verify.Verdict) (Violations, error) {
	found := Violations{Count: v.Unlisted, Unwatched: v.Unwatched, Found: c.Now()}
	damaged := map[uint64]int64{}
	for _, b := range v.Breaches {
		if id, _, notRef := keys.ParseRef(b.Key); notRef == nil && b.Law == law.Bytes {
			if _, asked := damaged[id]; !asked {
				from, end := keys.StreamDamageRange(id)
				rows, err := c.Count(ctx, from, end)
				if err != nil {
					return found, err
				}
				damaged[id] = rows
			}
			if damaged[id] > 0 {
				continue
			}
		}
		if found.Count++; len(found.First) < mostRecorded {
			found.First = append(found.First, b)
		}
	}
	return found, nil
}
