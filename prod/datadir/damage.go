package datadir

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"

	"go.etcd.io/bbolt"
	boltErrors "go.etcd.io/bbolt/errors"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

func aboutRestore(dir string) string {
	objects := "the bucket"
	if place, _ := PlaceOfObjects(dir); place == InDirectory {
		objects = ObjectsDir(dir)
	}
	return fmt.Sprintf("move %s away and start with --restore, which rebuilds it from %s", EtcdDir(dir), objects)
}

// machineFaults say nothing about the contents of a file.
var machineFaults = []error{
	syscall.ENOSPC, syscall.EDQUOT, syscall.EACCES, syscall.EPERM, syscall.EROFS,
	syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, boltErrors.ErrTimeout,
}

// unreadable explains why etcd cannot use a file or a folder. etcd reports most causes only as text.
func unreadable(dir, path string, cause error) error {
	if slices.ContainsFunc(machineFaults, func(f error) bool { return strings.Contains(cause.Error(), f.Error()) }) {
		return fmt.Errorf("etcd cannot use %s: %w", path, cause)
	}
	return fmt.Errorf("%s is damaged (%w): %s", path, cause, aboutRestore(dir))
}

// checkFiles finds the damage at which etcd would hang, or panic in a goroutine of its own.
func checkFiles(dir string) error {
	member := filepath.Join(EtcdDir(dir), "member")
	db, wal := filepath.Join(member, "snap", "db"), filepath.Join(member, "wal")
	if info, err := os.Stat(db); err != nil || info.Size() == 0 {
		return nil // etcd makes it, and fills it from its log or says why not.
	}
	rows, err := readDatabase(db)
	if err != nil {
		return unreadable(dir, db, err)
	}
	files, err := os.ReadDir(wal)
	isLog := func(f os.DirEntry) bool { return filepath.Ext(f.Name()) == ".wal" }
	if err == nil && !slices.ContainsFunc(files, isLog) {
		err = errors.New("it has no log file")
	}
	if err != nil && rows > 0 { // A first start makes the database before the log.
		return unreadable(dir, wal, err)
	}
	return nil
}

// readDatabase reads every page that is in use, and counts the versions of rows.
func readDatabase(path string) (rows int, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // The file is mapped, and may be cut short.
	defer panicAsError(&err)
	db, err := bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true, Timeout: 10 * time.Second})
	if err != nil {
		return 0, err
	}
	defer func() { _ = db.Close() }() // Nothing was written.
	err = db.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(name []byte, table *bbolt.Bucket) error {
			var previous []byte
			return table.ForEach(func(key, value []byte) error {
				if bytes.Compare(previous, key) >= 0 {
					return errors.New("its keys are out of order")
				}
				previous = key
				if string(name) != "key" {
					return nil
				}
				rows++
				return proto.Unmarshal(value, new(mvccpb.KeyValue))
			})
		})
	})
	return rows, err
}

// panicAsError is deferred.
func panicAsError(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("%v", cause)
	}
}
