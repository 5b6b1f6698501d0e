package etcd_test

import (
	"slices"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"nova/core"
	"nova/prod/meta/etcd"
)

func TestScanManyAnswersAsScanDoes(t *testing.T) {
	inProcessAndTCP(t, func(t *testing.T, s *etcd.Store, _ *clientv3.Client, _ string) {
		txn(t, s, core.OK, core.Put("a", "1"), core.Put("b", "2"), core.Put("c", "3"))
		scans := []core.Op{core.Scan("a", "c", 5), core.Scan("a", "z", 1), core.Scan("x", "y", 1), core.Scan("b", "", 5)}
		pages, err := s.ScanMany(t.Context(), scans)
		if err != nil {
			t.Fatal(err)
		}
		for i, scan := range scans {
			want, err := s.Scan(t.Context(), scan.Key, scan.End, int(scan.Num))
			if err != nil || pages[i].More != want.More || !slices.Equal(pages[i].Rows, want.Rows) {
				t.Errorf("%s: %+v, want %+v: %v", scan, pages[i], want, err)
			}
		}
	})
}
