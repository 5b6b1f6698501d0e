package access

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/internal/testkit/tier"
	"nova/prod/s2"
)

// metastore is a Source that counts reads.
type metastore struct {
	hashes       sync.Map // by id
	reads, polls atomic.Int64
	rights       Rights
}

func (m *metastore) issue(id string) string {
	token := NewToken(id)
	m.hashes.Store(id, Hash(token))
	return token
}

func (m *metastore) ReadToken(_ context.Context, id string) (string, Rights, error) {
	m.reads.Add(1)
	stored, _ := m.hashes.Load(id)
	hash, _ := stored.(string)
	return hash, m.rights, nil
}

func (m *metastore) ReadRevocation(context.Context) (int64, error) {
	m.polls.Add(1)
	return 1, nil
}

func TestManyTokensAreReadOnce(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		m := &metastore{rights: Rights{Grants: []Grant{{Basins: Set{Name: "nova-default"}, Streams: Set{"tenants/0123456789/", true}}}}}
		cache, tokens, began := NewCache(m), make([]string, 100_000), time.Now()
		cache.poll(began)
		for i := range tokens {
			tokens[i] = m.issue(strconv.Itoa(i))
		}
		use := func(tokens ...string) {
			for _, token := range tokens {
				if _, err := cache.Rights(t.Context(), token); err != nil {
					t.Fatal(err)
				}
			}
		}
		use(tokens...)
		use(tokens...)
		if took := time.Since(began); m.reads.Load() != 100_000 || took < 18*time.Second || m.polls.Load() > 2*int64(took.Seconds()) {
			t.Errorf("%d reads and %d polls in %v", m.reads.Load(), m.polls.Load(), took)
		}
		for i := range 2 * maxInvalid {
			use(m.issue(fmt.Sprint("more", i)))
			if _, err := cache.Rights(t.Context(), NewToken("1")); !errors.Is(err, ErrUnknown) {
				t.Fatalf("a wrong secret: %v", err)
			}
		}
		use(tokens[1])
		if len(cache.valid)*entryBytes > maxBytes || len(cache.invalid) > maxInvalid {
			t.Errorf("%d valid and %d invalid tokens are cached", len(cache.valid), len(cache.invalid))
		}
	})
}

func FuzzIDOf(f *testing.F) {
	f.Add("tenant/ä.1")
	f.Add("nova..")
	f.Fuzz(func(t *testing.T, text string) {
		if id, issued := IDOf(text); issued && s2.CheckTokenID(id) != nil {
			t.Errorf("the id of %q is %q", text, id)
		}
		if id, issued := IDOf(NewToken(text)); id != text || issued != (s2.CheckTokenID(text) == nil) {
			t.Errorf("%q becomes %q, %t", text, id, issued)
		}
	})
}
