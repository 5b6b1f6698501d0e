package status

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/internal/testkit/bodies"
	"nova/prod/access/tenant"
	"nova/prod/star"
)

func TestTheLargestStreamsAndTheBusiestTenantsAreNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		for i := range 11 {
			b.append(fmt.Sprint("<i>", i), strings.Repeat("x", 100*(1+i*7%11)))
		}
		b.delete(b.append("deleted", strings.Repeat("x", 50_000)))
		tenants := &b.cluster.BasinUsage().Tenants
		tenants.Limit(b.ctx, tenant.Limits{OpenRequests: 2, BytesPerSecond: 1 << 20}, nil, nil)
		for i, name := range []string{"a", "<b>\n", "<b>\n", "<b>\n"} {
			if err := tenants.Open(&tenant.ID{Basin: "b", Stream: name}, tenant.Read); (err != nil) != (i == 3) {
				t.Errorf("request %d: %v", i, err)
			}
		}
		b.cluster.ReportUsage()
		time.Sleep(time.Duration(4*b.config.Dials.PollEvery) * time.Millisecond)

		s, printed := StatusOf(b.ctx, b.config), &strings.Builder{}
		if len(s.Space.Largest) != 9 {
			t.Errorf("of the ten largest streams, nine exist: %+v", s.Space)
		}
		b.must(s.Print(printed))
		console, page := NewConsole(b.config), httptest.NewRecorder()
		defer console.Close()
		for _, part := range []string{"status", "basins"} {
			console.ServeHTTP(page, httptest.NewRequest("GET", ConsolePath+part, nil))
		}
		for text, wanted := range map[string][]string{
			printed.String(): {"largest       b/<i>3: ", `busy tenants  b/<b>\n: 2 open`, "b/a: 1 open",
				"1 refused by open-requests", "tenant limits open-requests=2: 1 refusal since", "bytes-per-second=1.0 MiB: 0 refusals"},
			page.Body.String(): {">b/&lt;i&gt;3<", ">b/&lt;b&gt;\n<", ">1 by open-requests<", ">open-requests=2: 1 refusal since"},
		} {
			for _, want := range wanted {
				if !strings.Contains(text, want) {
					t.Errorf("%q is not in\n%s", want, text)
				}
			}
		}
	})
}

func TestADeletedStreamIsNotBothLiveAndGarbage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		b.delete(b.append("deleted", bodies.Text(50_000)))
		for shard := range b.config.Dials.Shards { // The rewrite has found nothing to copy, and the teardown is yet to come.
			from, end := keys.MarkersRange(keys.Denorm, shard)
			_, err := b.cluster.Rows(b.ctx, 0, from, end, func(r core.Row) error { b.put(core.Del(r.Key)); return nil })
			b.must(err)
		}
		if s := StatusOf(b.ctx, b.config).Space; s.InSlots != 0 || len(s.Garbage) != 1 || s.Garbage[0].Bytes < 50_000 {
			t.Errorf("%+v", s)
		}
	})
}

func (b *bench) delete(stream uint64) {
	session, err := star.NewSession(b.cluster, nil)
	b.must(err)
	b.must(session.Delete(b.ctx, stream))
	b.must(session.Close(b.ctx))
}
