package bench

import (
	"testing"
	"time"

	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

// BenchmarkReplay appends to one stream of nova serve for ten seconds, and reads it from its start in a
// session: two seconds later ("warm"), and after a restart ("cold"). "store" is the rate at which the bucket
// serves the same slots to 64 parallel GETs. The versions take turns, and medians are reported.
func BenchmarkReplay(b *testing.B) {
	const appends = 200
	for _, w := range []struct {
		name        string
		batch, size int
		getLatency  time.Duration // 0: the usual one
	}{
		{"8KiB", 64, 8192, 0},
		{"8KiB-slow-store", 64, 8192, 100 * time.Millisecond},
		{"256B", 1000, 256, 0},
	} {
		b.Run(w.name, func(b *testing.B) {
			results, stream := samples{}, fleet.Streams{Prefix: "s", Count: 1}
			measure := func(name string, read func() (int64, error)) {
				began := time.Now()
				bytes, err := read()
				check(b, err)
				results.add(name+"-"+megabytes, rate(bytes, time.Since(began))/1e6)
			}
			for all := versions(b); b.Loop(); {
				for _, v := range all {
					f := startFleet(b, v.nova, fleet.Config{NoInit: true, ReadLatency: w.getLatency})
					f.KillEtcd() // The server has its own.
					server := f.Server("serve", "--data", newDataDir(b), "--bucket", "nova-standard")
					check(b, server.Start(v.nova))
					if err := f.Client(time.Minute, server).CreateBasin(b.Context(), client.DefaultBasin, s2.BasinConfig{}); !s2.HasCode(err, s2.CodeExists) {
						check(b, err)
					}
					offer(b, server.URL, stream.Creates())
					offer(b, server.URL, fleet.Unary{Clients: 4, Rate: 20, Count: appends, Request: stream.Append(w.batch, w.size)})
					replay := func() (int64, error) { return stream.Replay(b.Context(), server.URL, appends*w.batch) }
					time.Sleep(2 * time.Second)
					measure(v.name+"-warm", replay)
					server.Restart(v.nova)
					offer(b, server.URL, fleet.Unary{Clients: 1, Count: 1, Request: stream.Tail}) // It waits until the star leads.
					profiled, cpu := profileAs(b, v.name+"-replay", server, *sampleTime), f.ProcessorTime(server.PID())
					measure(v.name+"-cold", replay)
					results.add(v.name+"-cold-cpu-ms", milliseconds(f.ProcessorTime(server.PID())-cpu))
					profiled()
					server.Stop()
					measure("store", func() (int64, error) { return f.GetObjects("chain/*/*/*", 64) })
				}
			}
			results.report(b, "warm-"+megabytes, "cold-"+megabytes)
		})
	}
}
