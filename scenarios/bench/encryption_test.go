//go:build unix

package bench

import (
	"testing"
	"time"

	"nova/internal/loadgen"
	"nova/prod/client"
	"nova/prod/s2"
)

// Bulk appends to an encrypted stream and to a plain one take turns on one star.
func BenchmarkEncryptedBulk(b *testing.B) {
	s := newServed(b)
	keyed, err := client.New(s.address, client.EncryptionKey(s2.EncryptionKey{1}))
	if err != nil {
		b.Fatal(err)
	}
	encrypted := keyed.Stream("encrypted-basin", "bench")
	if err := keyed.CreateBasin(b.Context(), "encrypted-basin", s2.BasinConfig{StreamCipher: new(s2.AES256GCM)}); err != nil {
		b.Fatal(err)
	}
	if err := encrypted.Create(b.Context(), s2.StreamConfig{}); err != nil {
		b.Fatal(err)
	}
	const total, turns = 64 * mib, 9
	bulk := func(to *client.Stream) time.Duration {
		begun, w := time.Now(), to.Writer(b.Context())
		for i := range total / (4 * kib) {
			if err := w.Add(client.Bytes(loadgen.Event(i, 4*kib))); err != nil {
				b.Fatal(err)
			}
		}
		if err := w.Close(); err != nil {
			b.Fatal(err)
		}
		return time.Since(begun)
	}
	for b.Loop() {
		var plainTimes, encryptedTimes []time.Duration
		for range turns {
			plainTimes, encryptedTimes = append(plainTimes, bulk(s.stream)), append(encryptedTimes, bulk(encrypted))
		}
		b.ReportMetric(total/mib/median(plainTimes).Seconds(), "plain-MiB/s")
		b.ReportMetric(total/mib/median(encryptedTimes).Seconds(), "encrypted-MiB/s")
		b.ReportMetric(float64(median(plainTimes))/float64(median(encryptedTimes)), "encrypted/plain")
	}
}
