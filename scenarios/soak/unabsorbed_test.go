package soak

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"nova/core/format"
	"nova/core/keys"
	"nova/internal/novabin"
	"nova/internal/tier"
	"nova/prod/client"
	"nova/prod/daemon"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

// lossySlots is one star with one stream, whose slots a test takes from the buckets. Each slot has
// one record, whose body is its sequence number.
type lossySlots struct {
	*disaster
	flags []string // of every process and command
	star  *fleet.Process
	acked uint64
}

func newLossySlots(t *testing.T, flags ...string) *lossySlots {
	t.Parallel()
	nova := novabin.Current(t)
	l := &lossySlots{flags: flags, disaster: &disaster{t: t, nova: nova, Fleet: fleet.Start(t, nova, fleet.Config{InitFlags: flags, Buckets: []string{"second"}})}}
	l.star = l.Star(nova, "star", flags...)
	l.must(l.stream().Create(t.Context(), s2.StreamConfig{}))
	return l
}

func (l *lossySlots) stream() *client.Stream {
	return l.Client(time.Minute, l.star).Stream(client.DefaultBasin, "numbers")
}

func (l *lossySlots) operate(args ...string) string {
	out, _ := l.Run(l.nova, append(args, l.flags...)...) // The tests look at what it says.
	return out
}

// appendNext appends without a condition, and requires the next number.
func (l *lossySlots) appendNext(s *client.Stream) {
	l.t.Helper()
	ack, err := s.Append(l.t.Context(), client.Batch{Records: []client.Record{client.Text(fmt.Sprint(l.acked))}})
	if err != nil || ack.Start.SeqNum != l.acked {
		l.t.Fatalf("after %d acknowledged records an append gets the number %d: %v", l.acked, ack.Start.SeqNum, err)
	}
	l.acked++
}

// readBack requires the records in [from, end).
func (l *lossySlots) readBack(from, end uint64) {
	l.t.Helper()
	for r, err := range l.stream().Read(l.t.Context(), client.From(from), client.Count(end-from)) {
		if err != nil || r.SeqNum != from || string(r.Body) != fmt.Sprint(from) {
			l.t.Fatalf("record %d is %q with the number %d: %v", from, r.Body, r.SeqNum, err)
		}
		from++
	}
	if from != end {
		l.t.Fatalf("the stream ends at %d, not at %d", from, end)
	}
}

// unabsorbed returns the files of the newest chain's slots from its checkpoint on.
func (l *lossySlots) unabsorbed() []string {
	all := l.Objects("chain/*/*/*")
	_, newest, _ := strings.Cut(all[len(all)-1], "/chain/")
	star, epoch, _, err := keys.ParseSlot("chain/" + newest)
	l.must(err)
	row, err := l.Etcd.Get(l.t.Context(), "nova/"+keys.ChainHead(star, epoch))
	l.must(err)
	head, err := format.DecodeChainHead(string(row.Kvs[0].Value))
	l.must(err)
	slots := l.Objects(keys.ChainPrefix(star, epoch) + "*")
	return slots[min(int(head.Checkpoint), len(slots)):]
}

// killWithUnabsorbed kills the star while more than a pipeline of acknowledged slots is not absorbed,
// and returns their files.
func (l *lossySlots) killWithUnabsorbed() []string {
	const enough = 7
	for s, deadline := l.stream(), time.Now().Add(3*time.Minute); time.Now().Before(deadline); {
		if l.appendNext(s); l.acked < 2*enough || len(l.unabsorbed()) < enough {
			continue
		}
		l.star.Kill()
		time.Sleep(time.Second) // for a transaction that was on its way
		if slots := l.unabsorbed(); len(slots) >= enough {
			return slots
		}
		l.must(l.star.Start(l.nova))
		s = l.stream()
	}
	l.t.Fatal("the star absorbs its slots too soon")
	return nil
}

// hide takes an object's file from its bucket, and returns what puts it back.
func (l *lossySlots) hide(file string) (putBack func()) {
	hidden := filepath.Join(strings.SplitAfter(file, "/s3/")[0], "..", filepath.Base(file))
	l.must(os.Rename(file, hidden))
	return func() {
		l.must(os.MkdirAll(filepath.Dir(file), 0o755))
		l.must(os.Rename(hidden, file))
	}
}

func (l *lossySlots) awaitLost(listed bool) {
	l.t.Helper()
	await(l.t, fmt.Sprint("nova lost ls lists a slot: ", listed), func() bool {
		time.Sleep(500 * time.Millisecond)
		out := l.operate("lost", "ls")
		return strings.HasPrefix(out, "STREAM") && strings.Contains(out, "star/") == listed
	})
}

func (l *lossySlots) verify() {
	l.t.Helper()
	l.run(true, "", append([]string{"verify"}, l.flags...)...)
}

func TestOneReplicaOfUnabsorbedSlotsIsLost(t *testing.T) {
	tier.Soak(t)
	for _, bucket := range []string{"nova-standard", "second"} {
		t.Run(bucket, func(t *testing.T) {
			l := newLossySlots(t, "--standard-bucket", "nova-standard,second")
			for _, file := range l.killWithUnabsorbed() {
				l.must(os.Remove(strings.Replace(file, "/nova-standard/", "/"+bucket+"/", 1)))
			}
			l.must(l.star.Start(l.nova))
			l.appendNext(l.stream())
			l.readBack(0, l.acked)
			l.awaitLost(false)
		})
	}
}

func TestAHoleInAnUnabsorbedChain(t *testing.T) {
	tier.Soak(t)
	for _, end := range []string{"put back", "accepted"} {
		t.Run(end, func(t *testing.T) {
			l := newLossySlots(t)
			slots := l.killWithUnabsorbed()
			hole := l.acked - uint64(len(slots)) + 1
			putBack := l.hide(slots[1])
			l.must(l.star.Start(l.nova))
			l.Auditor(l.nova, "auditor")

			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			if tail, err := l.stream().Tail(ctx); err == nil && tail.SeqNum != l.acked {
				t.Fatalf("%d records were acknowledged, and the tail is %d", l.acked, tail.SeqNum)
			}
			l.awaitLost(true)
			if table := l.operate("lost", "ls"); !regexp.MustCompile(`\n\(any stream of the chain\) +unknown +star/\d+/\d+ .* no +missing or damaged\n`).MatchString(table) {
				t.Errorf("nova lost ls does not say that the slot's records are unknown:\n%s", table)
			}
			if list := l.operate("lost", "ls", "--json"); !strings.Contains(list, `"unabsorbed": true`) || !strings.Contains(list, `"stream": ""`) {
				t.Errorf("nova lost ls --json does not say that the slot is not absorbed:\n%s", list)
			}
			if status := l.operate("status"); strings.Contains(status, "HEALTHY") || !strings.Contains(status, "nova lost") {
				t.Errorf("the status hides the loss:\n%s", status)
			}

			if end == "put back" {
				putBack()
			} else {
				l.run(true, "accepted: the streams of its chain are served again", "lost", "accept", "--all")
			}
			l.awaitLost(false)
			l.appendNext(l.stream())
			l.readBack(0, hole)
			l.readBack(hole+1, l.acked)
			if end == "put back" {
				l.readBack(0, l.acked)
			} else if !l.isLost(hole) {
				t.Errorf("record %d is not reported as lost", hole)
			}
			l.verify()
		})
	}
}

func (l *lossySlots) isLost(record uint64) bool {
	for _, err := range l.stream().Read(l.t.Context(), client.From(record), client.Count(1)) {
		return s2.HasCode(err, s2.CodeLost)
	}
	return false
}

// keepBackups returns what undoes all later backups.
func (l *lossySlots) keepBackups() (setBack func()) {
	files, dir := slices.Concat(l.Objects("nova/backup/*"), l.Objects("nova/part/*"), l.Objects("nova/log/*")), l.t.TempDir()
	for i, file := range files {
		l.must(os.Link(file, filepath.Join(dir, fmt.Sprint(i))))
	}
	return func() {
		for _, file := range l.Objects("nova/backup/*") {
			l.must(os.Remove(file))
		}
		for i, file := range files {
			l.must(os.MkdirAll(filepath.Dir(file), 0o755))
			l.must(os.Rename(filepath.Join(dir, fmt.Sprint(i)), file))
		}
	}
}

// A slot is absorbed, backed up and rewritten, and is then lost with etcd.
func TestTheSweepOfARestoreKeepsAnOnlyCopy(t *testing.T) {
	tier.Soak(t)
	t.Run("put back", func(t *testing.T) { sweepAfterALostSlot(t, false) })
	t.Run("accepted", func(t *testing.T) { sweepAfterALostSlot(t, true) })
}

func sweepAfterALostSlot(t *testing.T, accept bool) {
	l := newLossySlots(t, localDials)
	for s := l.stream(); l.acked < 10; {
		l.appendNext(s)
	}
	await(t, "all slots are absorbed", func() bool { return len(l.unabsorbed()) == 0 })
	l.star.Stop()
	slots := l.Objects("chain/*/*/*")
	for range 2 {
		l.run(true, "", "backup", "now", localDials)
	}
	l.run(true, "", "pause", "trimcheck", "--for", "1h", "--reason", "the slots must stay", localDials)
	setBack := l.keepBackups()
	auditor := l.Auditor(l.nova, "auditor", localDials)
	await(t, "the slots are rewritten", func() bool { return l.Rows("due/denorm/") == 0 })
	auditor.Kill()
	copies := l.Objects("data/*/*/*/*")
	if len(copies) == 0 {
		t.Fatal("there is no settled object")
	}
	l.DeleteEtcd()
	setBack()
	putBack := l.hide(slots[5])
	l.StartEtcd()
	l.run(true, "", "restore", "--force")
	l.Auditor(l.nova, "successor", localDials)

	isKept := func() bool { return len(l.Objects("data/*/*/*/*@00000001-*")) > 0 }
	l.awaitLost(true)
	dials := daemon.Local()
	time.Sleep(time.Duration(dials.OrphanGrace+6*dials.BackupEvery) * time.Millisecond) // The sweep comes by several times.
	if !isKept() {
		t.Fatalf("the only copy of record 5 is deleted, with %q", copies)
	}
	if accept {
		l.run(true, "given up", "lost", "accept", "--all", localDials)
	} else {
		putBack()
	}
	l.awaitLost(false)
	await(t, "the sweep ends", func() bool {
		rows, err := l.Etcd.Get(t.Context(), "nova/restore/", clientv3.WithPrefix())
		l.must(err)
		if len(rows.Kvs) == 0 {
			return true
		}
		restored, err := format.DecodeRestored(string(rows.Kvs[0].Value))
		l.must(err)
		return restored.Lossy
	})
	if isKept() != accept {
		t.Errorf("after the sweep an object of the old generation exists: %v", !accept)
	}
	l.must(l.star.Start(l.nova))
	l.appendNext(l.stream())
	l.readBack(0, 5)
	l.readBack(6, l.acked)
	if !accept {
		l.readBack(0, l.acked)
	} else if !l.isLost(5) {
		t.Error("record 5 is not reported as lost")
	}
}
