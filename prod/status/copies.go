package status

import (
	"cmp"
	"context"
	"fmt"

	"nova/core"
	"nova/prod/mirror"
)

// Copy is what is known of copies of the records, which nova backup copy --to DIR makes.
type Copy struct {
	OneDisk     bool           `json:"one_disk"`              // the cluster's own objects are in a directory
	Newest      mirror.Done    `json:"newest,omitzero"`       // one on another disk, if there is any
	LastFailure mirror.Failure `json:"last_failure,omitzero"` // see mirror.History.Failures
}

// copyOfRecords also returns a reason for each target whose last run has failed.
func (o *Overview) copyOfRecords(ctx context.Context, at core.Ms) (c Copy, failures []string) {
	c.OneDisk = !o.config.S3.About().Networked
	home := o.stores[o.Identity().Home()]
	if home == nil {
		return c, nil
	}
	ctx, cancel := context.WithTimeout(ctx, storeWithin)
	defer cancel()
	h, _ := mirror.ReadHistory(ctx, home) // The look at the stores reports one that fails.
	c.Newest = h.Newest()
	for _, f := range h.Failures {
		c.LastFailure = cmp.Or(c.LastFailure, f)
		failures = append(failures, fmt.Sprintf("the last nova backup copy to %s failed %s: %s", mirror.Shown(f.To), ago(f.At, at), f.Why))
	}
	return c, failures
}

// copyLine is empty for a cluster on buckets that was never copied.
func (s *Status) copyLine() string {
	newest := &s.Copy.Newest
	line := "in " + mirror.Shown(newest.To) + ", made " + ago(newest.Began, s.At)
	if newest.Lossy {
		line += " with --accept-loss"
	}
	switch {
	case newest.To == "" && s.Copy.OneDisk:
		line = "none: this disk holds the only copy of the records. " + s.spell.Command("nova backup copy") + " --to DIR makes another"
	case newest.To == "":
		line = "none"
	case s.Copy.OneDisk && newest.SameDisk:
		line += ", on the same file system: this disk holds the only copy of the records"
	case newest.SameDisk:
		line += ", in the cluster's own bucket"
	case newest.Volatile:
		line += ", on a file system that goes with its machine or container"
	case s.Copy.OneDisk:
		line += ": this disk holds the only copy of later records"
	}
	if failed := &s.Copy.LastFailure; failed.To != "" {
		return line + ". A run failed " + ago(failed.At, s.At)
	} else if line == "none" {
		return ""
	}
	return line
}

// metastoreBackupLine tells the backups from a copy of the records.
func (s *Status) metastoreBackupLine() string {
	if s.Backups.Newest == 0 {
		return s.backupLine()
	}
	return s.backupLine() + "; they are of the metastore, and hold no records"
}
