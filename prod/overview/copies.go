package overview

import (
	"context"

	"nova/prod/mirror"
)

// Copy is what is known of copies of the records, which nova backup copy makes.
type Copy struct {
	OneDisk bool        `json:"one_disk"`        // the cluster's own objects are in a directory
	Newest  mirror.Done `json:"newest,omitzero"` // one on another disk, if there is any
}

func (o *Overview) copyOfRecords(ctx context.Context) (c Copy) {
	c.OneDisk = o.config.S3.Backend != nil
	if home := o.stores[o.Identity().Home()]; home != nil {
		ctx, cancel := context.WithTimeout(ctx, storeWithin)
		defer cancel()
		c.Newest, _ = mirror.Newest(ctx, home) // The look at the stores reports one that fails.
	}
	return c
}

// copyLine is empty for a cluster on buckets that was never copied.
func (s *Status) copyLine() string {
	newest := &s.Copy.Newest
	line := "in " + newest.To + ", made " + ago(newest.Began, s.At)
	switch {
	case newest.To == "" && s.Copy.OneDisk:
		return "none: this disk holds the only copy of the records. nova backup copy makes another"
	case newest.To == "":
		return ""
	case s.Copy.OneDisk && newest.SameDisk:
		return line + ", on the same file system: this disk holds the only copy of the records"
	case s.Copy.OneDisk:
		return line + ": this disk holds the only copy of later records"
	}
	return line
}

// metastoreBackupLine tells the backups from a copy of the records.
func (s *Status) metastoreBackupLine() string {
	if !s.keepsBackups() || s.Backups.Newest == 0 {
		return s.backupLine()
	}
	return s.backupLine() + "; they are of the metastore, and hold no records"
}
