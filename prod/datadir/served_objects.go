package datadir

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"

	"nova/internal/remedy"
	"nova/prod/store"
	"nova/prod/store/dir"
)

// ObjectsConfig is what OpenObjects needs beyond the directory.
type ObjectsConfig struct {
	// StagingBytes is the size of an auditor's staging file on the same disk.
	StagingBytes int64
	// OnFailure is told when the objects cannot be written any more.
	OnFailure func(error)
	// Upload completes or checks the upload of the objects to the bucket, and leaves the receipt of a move there.
	// It is nil unless the bucket is given under the name of a directory's store.
	Upload func(ctx context.Context, from *dir.Store, move string) error
}

// OpenObjects compares the flags with where the directory's objects are, before anything is changed. It then opens
// them, or moves them to the bucket.
func (s *Served) OpenObjects(ctx context.Context, c ObjectsConfig) (err error) {
	if err := s.placeObjects(ctx, c); err != nil {
		return err
	}
	s.IsCopy, err = IsCopy(s.config.Dir)
	if err != nil {
		return err
	}
	s.Receipt, err = Move(s.config.Dir)
	return err
}

func (s *Served) placeObjects(ctx context.Context, c ObjectsConfig) error {
	data := s.config.Dir
	place, err := PlaceOfObjects(data)
	switch {
	case err != nil:
		return err
	case s.config.HasBucket && place == InDirectory:
		return s.moveToBucket(ctx, c)
	case s.config.HasBucket:
		return nil
	case place == InBucket:
		return fmt.Errorf("%s was used with a bucket: give --bucket as before, or another --data for a new server without one", data)
	case place == Nowhere && s.config.Restores:
		return fmt.Errorf("%s has no objects to restore from: give --bucket as before, or leave out --restore for a new server", data)
	case place == MovedToBucket:
		return fmt.Errorf("the objects of %s have moved to a bucket: give --bucket local=s3://NAME as before", data)
	}
	folder := ObjectsDir(data)
	if _, err := dir.Open(folder); err != nil && place == InDirectory {
		return fmt.Errorf("%w: they are the only copy of the records. Put them back, restore a backup of the whole directory, or give another --data for a new server", err)
	}
	owner, err := dir.Own(ctx, dir.Config{
		Dir: folder, MetastoreFile: PebbleDir(data), Log: s.config.Log, CheckFolder: s.held.Check, OnFailure: c.OnFailure, StagingBytes: c.StagingBytes,
	})
	if err != nil {
		return err
	}
	s.undo = append(s.undo, owner.Close)
	if err := s.held.Add(folder); err != nil {
		return err
	}
	s.Objects = owner.Store
	level := slog.LevelInfo
	if place == Nowhere {
		level = slog.LevelWarn
	}
	s.config.Log.Log(ctx, level, "there is no --bucket, so this disk holds the only copy of the records: back it up with "+
		s.config.Spell.Command("nova backup copy")+" --to DIR", "dir", data, "disk", owner.Disk().String())
	return MarkLocal(data)
}

// moveToBucket completes or checks the upload, and marks the directory's own objects as stale.
func (s *Served) moveToBucket(ctx context.Context, c ObjectsConfig) error {
	data, folder := s.config.Dir, ObjectsDir(s.config.Dir)
	if c.Upload == nil && HoldsCopy(data) { // Only a backup inside the copy says what was copied.
		return fmt.Errorf("%s is a copy, and no server starts on a copy with --bucket. If you copied a directory, leave out --bucket. "+
			"If you copied the bucket OLD, upload the files in %s/local to an empty bucket, and give --bucket OLD=s3://NAME with a new --data", data, folder)
	}
	if c.Upload == nil {
		return fmt.Errorf("%s keeps its records itself: leave out --bucket. To move them, run nova backup copy --data %s --to s3://NAME, and give --bucket local=s3://NAME", data, remedy.ShellWord(data))
	}
	if copied, err := IsCopy(data); copied || err != nil {
		return cmp.Or(err, fmt.Errorf("%s was copied or moved while it was in use, and may be torn: start once without --bucket, stop, and upload again", data))
	}
	from, err := dir.Open(folder)
	if err != nil {
		return fmt.Errorf("%w: the upload is compared with them, so copy them back, and keep them until the server has moved", err)
	}
	move := store.NewID()
	if err := c.Upload(ctx, from, move); err != nil {
		return fmt.Errorf("nothing has moved, and the server still starts without --bucket: %w", err)
	}
	if err := MarkMoved(data, move); err != nil {
		return err
	}
	s.config.Log.Info("the bucket has every object, and is used from now on: "+s.config.Spell.Command("nova bucket finish-move")+
		" removes the old files", "dir", folder)
	return nil
}
