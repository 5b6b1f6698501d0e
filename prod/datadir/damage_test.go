package datadir

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func overwrite(path string, at int, with []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(with, int64(at))
	return errors.Join(err, f.Close())
}

func TestDamagedFilesAreNamedWithTheRemedy(t *testing.T) {
	const db, wal, firstLog = "member/snap/db", "member/wal", "member/wal/0000000000000000-0000000000000000.wal"
	page := os.Getpagesize()
	for name, c := range map[string]struct {
		file, named string
		damage      func(path string) error
	}{
		"zeroed pages":     {db, db, func(p string) error { return overwrite(p, 2*page, make([]byte, 20*page)) }},
		"zeroed headers":   {db, db, func(p string) error { return overwrite(p, 0, make([]byte, 2*page)) }},
		"a short database": {db, db, func(p string) error { return os.Truncate(p, int64(4*page)) }},
		"no log":           {wal, wal, os.RemoveAll},
		"no file of a log": {firstLog, wal, os.Remove},
		"a garbled log":    {firstLog, "", func(p string) error { return overwrite(p, 10_000, bytes.Repeat([]byte("?"), 100)) }},
		"an empty log":     {firstLog, "", func(p string) error { return os.Truncate(p, 0) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := smallEtcd(t)
			cfg.Log = slog.New(slog.DiscardHandler)
			e, err := StartEtcd(t.Context(), cfg)
			must(t, err)
			for i := range 50 {
				_, err := e.NewClient().Put(t.Context(), fmt.Sprint(i), strings.Repeat("x", 1000))
				must(t, err)
			}
			e.Close()
			folder := EtcdDir(cfg.Dir)
			must(t, c.damage(filepath.Join(folder, c.file)))
			if e, err = StartEtcd(t.Context(), cfg); err == nil {
				e.Close()
			}
			for _, want := range []string{filepath.Join(folder, c.named), " is damaged", "move " + folder + " away and start with --restore"} {
				if !strings.Contains(fmt.Sprint(err), want) {
					t.Errorf("%v; want %q", err, want)
				}
			}
		})
	}
}

func TestAFullDiskIsNotCalledDamage(t *testing.T) {
	if err := unreadable("data", "data/etcd", errors.New("create a log: "+syscall.ENOSPC.Error())); strings.Contains(err.Error(), "--restore") {
		t.Error(err)
	}
}
