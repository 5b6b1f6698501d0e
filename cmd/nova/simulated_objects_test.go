package main

import (
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/internal/testkit/bodies"
	"nova/internal/testkit/memstores"
	"nova/prod/cluster"
	"nova/sim/world"
)

// An object of a simulated cluster is named BUCKET/KEY, without the cluster's id. These patterns match keys.
const anySlot, anySettled = "chain/*/*/*", "data/*/*/*/*"

func keyOf(object string) string {
	_, key, _ := strings.Cut(object, "/")
	return key
}

func inSecond(object string) string { return secondBucket + "/" + keyOf(object) }

// serveBuckets starts an S3 server whose buckets can be taken away.
func (c *simulated) serveBuckets() {
	c.s3 = c.buckets.S3
	c.s3.URL, _ = c.buckets.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if quirk := c.quirk.Load(); quirk != nil && (*quirk)(w, r) {
			return
		}
		if _, away := c.away.Load(strings.Split(r.URL.Path, "/")[1]); !away {
			c.buckets.S3Handler.ServeHTTP(w, r)
			return
		}
		time.Sleep(time.Millisecond)
		w.WriteHeader(http.StatusNotFound)
		_, _ = io.WriteString(w, "<Error><Code>NoSuchBucket</Code></Error>") // The client may be gone.
	}))
}

// takeAway has the server answer that a bucket does not exist.
func (c *simulated) takeAway(bucket string) (bringBack func()) {
	c.away.Store(bucket, true)
	return func() { c.away.Delete(bucket) }
}

// objects returns the objects of the home whose keys match a pattern, in order.
func (c *simulated) objects(pattern string) []string { return c.objectsIn(homeBucket, pattern) }

func (c *simulated) objectsIn(bucket, pattern string) (objects []string) {
	c.buckets.Locked(func() {
		for _, w := range []*world.World{c.buckets.World, c.buckets.Beside} {
			for b, i := w.Bucket(core.Store(bucket)), 0; i < b.Len(); i++ {
				key := strings.TrimPrefix(b.Object(i).Key, c.id+"/")
				if matches, _ := path.Match(pattern, key); matches { // The patterns are valid.
					objects = append(objects, bucket+"/"+key)
				}
			}
		}
	})
	return objects
}

// at runs a function on the place of an object, under the lock of the stores.
func (c *simulated) at(object string, f func(w *world.World, bucket core.Store, key string)) {
	bucket, key, _ := strings.Cut(object, "/")
	w := c.buckets.World
	if _, own := memstores.OwnKey(c.id + "/" + key); !own {
		w, key = c.buckets.Beside, c.id+"/"+key
	}
	c.buckets.Locked(func() { f(w, core.Store(bucket), key) })
}

// content returns "" for an object that does not exist.
func (c *simulated) content(object string) (content string) {
	c.at(object, func(w *world.World, bucket core.Store, key string) {
		if o := w.Bucket(bucket).Lookup(key); o != nil {
			content = o.Body.Read(0, o.Size())
		}
	})
	return content
}

func (c *simulated) put(object, content string) {
	c.at(object, func(w *world.World, bucket core.Store, key string) {
		w.PutObject(bucket, key, world.Literal(content), cluster.WallClock())
	})
}

// remove removes an object that must exist.
func (c *simulated) remove(object string) (putBack func()) {
	c.Helper()
	content, existed := c.content(object), false
	c.at(object, func(w *world.World, bucket core.Store, key string) { existed = w.Bucket(bucket).Remove(key) })
	if !existed {
		c.Fatalf("there is no object %s", object)
	}
	return func() { c.put(object, content) }
}

// flip changes one bit of an object. A negative offset counts from the end.
func (c *simulated) flip(object string, offset int) (undo func()) {
	intact := c.content(object)
	damaged := []byte(intact)
	damaged[(offset+len(damaged))%len(damaged)] ^= 1
	c.put(object, string(damaged))
	return func() { c.put(object, intact) }
}

func (c *simulated) flipRecord(object, stream string, n uint64) (undo func()) {
	c.Helper()
	at := strings.Index(c.content(object), bodyOf(stream, n))
	if at < 0 {
		c.Fatalf("%s lacks %s, or has it compressed", object, bodyOf(stream, n))
	}
	return c.flip(object, at+1)
}

// holders returns the objects of the home that match a pattern and have a record.
func (c *simulated) holders(pattern, stream string, n uint64) []string {
	return slices.DeleteFunc(c.objects(pattern), func(object string) bool { return !bodies.Contain(c.content(object), bodyOf(stream, n)) })
}

// settled waits until only one settled object has a record, and no slot, and returns that object.
func (c *simulated) settled(stream string, n uint64) string {
	c.Helper()
	c.await(bodyOf(stream, n)+" is only in a settled object", func() bool {
		time.Sleep(500 * time.Millisecond)
		return len(c.holders(anySlot, stream, n)) == 0 && len(c.holders(anySettled, stream, n)) == 1
	})
	return c.holders(anySettled, stream, n)[0]
}

func (c *simulated) awaitRewrite() {
	c.Helper()
	c.await("the slots are absorbed and rewritten", func() bool {
		time.Sleep(500 * time.Millisecond)
		return c.rows("due/denorm/") == nil
	})
}
