package servercmd

import (
	"log/slog"
	"os"

	"nova/prod/datadir"
	"nova/prod/meta"
	"nova/prod/meta/pebble"
	"nova/prod/store/dir"
)

// exitAtOnce ends the process. An orderly stop would wait for the metastore, and write to the directory.
func exitAtOnce(log *slog.Logger, cause error) {
	log.Error("the server ends", "err", cause)
	os.Exit(1)
}

// exitIfLost comes before a write by a path in the directory.
func (d *directory) exitIfLost(log *slog.Logger) {
	if err := d.held.Check(); err != nil {
		exitAtOnce(log, err)
	}
}

// checkDisks refuses a disk that is too small for what the start would make on it. An existing cluster starts on any
// disk, so that its records can be read.
func (d *directory) checkDisks() error {
	s := d.server
	place, _ := datadir.PlaceOfObjects(s.dir) // openObjects reports the error.
	if s.cluster.ObjectsDir != "" && place == datadir.Nowhere {
		if err := datadir.CheckDisk(s.dir, dir.LeastDiskBytes, "Give --data a disk of 2 GiB or more, or give --bucket"); err != nil {
			return err
		}
	}
	if d.engine != datadir.NoEngine {
		return nil
	}
	nearest := s.dir
	for _, folder := range []string{datadir.EtcdDir(s.dir), datadir.PebbleDir(s.dir)} {
		if _, err := os.Stat(folder); err == nil {
			nearest = folder
		}
	}
	return datadir.CheckDisk(nearest, pebble.LeastDiskBytes, "Give the metastore a larger disk")
}

// followDisk has appends refused before the disk of the metastore's folder is full. If the records are on that
// disk too, their reserve does so.
func (d *directory) followDisk(folder string, measure func() meta.Disk) error {
	s := d.server
	shared, err := datadir.ShareDisk(s.dir, folder)
	if s.cluster.Objects == nil || !shared {
		d.measureDisk = measure
	}
	return err
}
