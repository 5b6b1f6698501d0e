package dir

import (
	"errors"
	"log/slog"
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/internal/testkit/memfs"
)

func TestALostDirectoryIsLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var isLost atomic.Bool
		errLost := errors.New("the directory is lost")
		disk := memfs.New(4 << 30).Start(func(call memfs.Call, path string) error {
			changes := call == memfs.Write || call == memfs.Name || call == memfs.RemoveDir
			if changes && isLost.Load() {
				t.Errorf("a call of the kind %q reaches %s", call, path)
			}
			return nil
		})
		o, err := Own(t.Context(), Config{Dir: "/objects", FS: disk, Log: slog.New(slog.DiscardHandler), CheckFolder: func() error {
			if isLost.Load() {
				return errLost
			}
			return nil
		}})
		must(t, err)
		defer o.Close()
		create := func(key string) error {
			_, err := o.Do(t.Context(), core.Op{Kind: core.KCreate, Key: key, Until: math.MaxInt64}, bodyOf("x"))
			return err
		}
		must(t, create("a/b"))
		synctest.Wait()
		isLost.Store(true)
		_, deleted := o.Delete(t.Context(), []string{"a/b"})
		for _, err := range []error{create("c/d"), deleted, o.Replace("a/b", bodyOf("y"))} {
			if !errors.Is(err, errLost) {
				t.Errorf("a change ends with %v", err)
			}
		}
		time.Sleep(2 * time.Second) // The owner saves its clock.
	})
}
