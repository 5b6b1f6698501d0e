package mirror

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/internal/testkit/memstores"
	"nova/prod/store"
)

// The first two reads of a large object are of its trailer and its footer.
func TestDamageAfterTheReadOfAFooterIsNoticed(t *testing.T) {
	server := modelServer{objects: map[string]string{}, live: map[string]bool{}, written: map[string]string{}}
	server.writeSlot()
	key := folder + slotKey(0)
	intact := server.objects[key]
	var mu sync.Mutex
	var reads, flipAt int
	source := &memstores.Directory{Name: "source", Objects: server.objects}
	source.Call = func(_ context.Context, name string, effect func() core.Reply) (core.Reply, error) {
		mu.Lock()
		defer mu.Unlock()
		if strings.HasSuffix(name, key) {
			text := []byte(intact)
			if reads++; reads > 2 && flipAt < len(text) {
				text[flipAt]++
			}
			source.Objects[key] = string(text)
		}
		return effect(), nil
	}
	err := withStore(source, func(s *store.Store) error {
		if err := s.WriteCluster(t.Context(), seedCluster, format.Newest()); err != nil {
			return err
		}
		for at := range len(intact) + 1 {
			mu.Lock()
			reads, flipAt = 0, at
			mu.Unlock()
			_, err := patient(s, Limits{PartBytes: 128}, quiet).loadParts(t.Context(), core.Item{Key: slotKey(0), Size: int64(len(intact))})
			if errors.Is(err, errDamaged) != (at < len(intact)) {
				t.Errorf("with a change of byte %d of %d: %v", at, len(intact), err)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
