package seeds

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/prod/meta"
	"nova/prod/store/provider"
)

// seedCloud is several buckets in maps.
type seedCloud struct {
	buckets map[string]*memstores.Directory
	dated   sync.Map // the clients that have seen the date
}

func (*seedCloud) IsListing(*http.Request) bool         { return false }
func (c *seedCloud) Bucket(name string) provider.Bucket { return seedBucket{c, c.buckets[name]} }

func (*seedCloud) About() provider.About {
	return provider.About{Name: "memory", Scheme: "memory", URL: "http://cloud.invalid", Networked: true, RefusesLateWrites: true}
}

func (*seedCloud) Inspect(context.Context, provider.Sender, string, []string, string) (provider.Settings, error) {
	return provider.Settings{}, nil
}

// showDate sends a client's only HTTP request, by which its endpoint learns the store's clock.
func (c *seedCloud) showDate(via provider.Sender) {
	client, isClient := via.(*http.Client)
	if _, seen := c.dated.LoadOrStore(client, true); seen || !isClient {
		return
	}
	if answer, err := client.Head(c.About().URL); err == nil {
		_ = answer.Body.Close() // It is empty.
	}
}

// dialDate connects to a server in memory, whatever the address.
func dialDate(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	go func() { // The client notices any error.
		_, _ = server.Read(make([]byte, 512))
		_, _ = fmt.Fprintf(server, "HTTP/1.1 200 OK\r\nConnection: close\r\nDate: %s\r\n\r\n", time.Now().UTC().Format(http.TimeFormat))
	}()
	return client, nil
}

type seedBucket struct {
	cloud *seedCloud
	dir   *memstores.Directory
}

func cloudError(r core.Reply, err error) error {
	if r.Outcome == core.OK || r.Outcome == core.Unknown {
		return err
	}
	return map[core.Outcome]*provider.Error{
		core.Absent: {Status: 404, Cause: provider.NoObject}, core.OutOfRange: {Status: 416, Cause: provider.OutOfRange},
		core.Exists: {Status: 412, Cause: provider.Exists}, core.Refused: {Status: 403, Cause: provider.Refused},
	}[r.Outcome]
}

func (b seedBucket) Put(ctx context.Context, _ provider.Sender, w provider.Write) error {
	text, err := io.ReadAll(w.Body)
	if err != nil {
		return err
	}
	r, err := b.dir.Call(ctx, b.dir.Name+" write "+w.Key, func() core.Reply {
		if _, exists := b.dir.Objects[w.Key]; exists && !w.Replace {
			return core.Reply{Outcome: core.Exists}
		}
		b.dir.Objects[w.Key] = string(text)
		return core.Reply{}
	})
	return cloudError(r, err)
}

func (b seedBucket) Get(ctx context.Context, via provider.Sender, read provider.Read) (provider.Content, error) {
	if read.Fresh {
		b.cloud.showDate(via)
	}
	if read.Tail {
		r, err := b.dir.Do(ctx, core.ReadTail(core.Obj{Key: read.Key}, read.Len), nil)
		body := io.NopCloser(strings.NewReader(r.Val))
		return provider.Content{Body: body, Off: r.Size - int64(len(r.Val)), Size: r.Size}, cloudError(r, err)
	}
	body, r, err := b.dir.Open(ctx, read.Key, read.Off, cmp.Or(read.Len, -1))
	return provider.Content{Body: body, Off: read.Off, Size: r.Size}, cloudError(r, err)
}

func (b seedBucket) Stat(ctx context.Context, _ provider.Sender, key string) (provider.Object, error) {
	r, err := b.dir.Do(ctx, core.Stat(core.Obj{Key: key}), nil)
	return provider.Object{Key: key, Size: r.Size}, cloudError(r, err)
}

func (b seedBucket) Delete(ctx context.Context, _ provider.Sender, key string) error {
	replies, err := b.dir.Delete(ctx, []string{key})
	return cloudError(replies[0], err)
}

func (b seedBucket) List(ctx context.Context, _ provider.Sender, q provider.Query) (page provider.Page, _ error) {
	r, err := b.dir.Do(ctx, core.List("", q.Prefix, q.After, 1<<20), nil)
	for _, item := range r.Items {
		if name, _, isFolder := strings.Cut(item.Key[len(q.Prefix):], "/"); isFolder && q.Folders {
			page.Folders = slices.Compact(append(page.Folders, q.Prefix+name+"/"))
		} else {
			page.Objects = append(page.Objects, provider.Object{Key: item.Key, Size: item.Size})
		}
	}
	return page, cloudError(r, err)
}

// leasingTable is a table whose leased rows end with their sessions.
type leasingTable struct {
	*memstores.Table
	seed *clusterSeed
}

type tableSession struct {
	leasingTable
	ttl    core.Ms
	leased map[string]string
}

func (t leasingTable) Session(ttl core.Ms, _ *slog.Logger) (meta.Session, error) {
	if fault := t.seed.faultOf("meta session"); fault != "" && fault != stall { // It waits for no answer.
		return nil, steptest.ErrFault
	}
	return tableSession{t, ttl, map[string]string{}}, nil
}

func (t tableSession) Txn(ctx context.Context, writes []core.Write) (core.Reply, error) {
	for _, w := range writes {
		if w.Verb == core.VPutLeased {
			t.seed.Locked(func() { t.leased[w.Version.Key] = w.Val })
		}
	}
	reply, err := t.Table.Txn(ctx, writes)
	if reply.Outcome == core.NoSpace {
		err = steptest.ErrFault
	}
	return reply, err
}

func (t tableSession) Close(ctx context.Context) error {
	if ctx.Err() == nil {
		t.endLease()
	} else {
		time.AfterFunc(time.Duration(t.ttl)*time.Millisecond, t.endLease)
	}
	return ctx.Err()
}

func (t tableSession) endLease() {
	t.seed.Lock()
	defer t.seed.Unlock()
	for key, val := range t.leased {
		if row := t.Apply(core.Get(key)); row.Outcome == core.OK && row.Val == val {
			t.Apply(core.Txn(core.Del(key)))
		}
	}
}

func (s *clusterSeed) useEmptyMetastore() {
	s.meta = memstores.NewTable(&s.config.Dials, s.call)
	s.config.Meta = leasingTable{s.meta, s}
}

// The following methods reach the stores without a request.

func (s *clusterSeed) apply(op core.Op) (r core.Reply) {
	s.Locked(func() { r = s.meta.Apply(op) })
	return r
}

func (s *clusterSeed) row(key string) string { return s.apply(core.Get(key)).Val }
func (s *clusterSeed) rows(from, end string) []core.Row {
	return s.apply(core.Scan(from, end, 1000)).Rows
}
func (s *clusterSeed) rowsUnder(prefix string) []core.Row {
	return s.rows(prefix, keys.PrefixEnd(prefix))
}

func (s *clusterSeed) membership() format.Membership {
	m, _ := format.DecodeMembership(s.row(keys.ClusterKey)) // Without a cluster it is zero.
	return m
}

// object returns "" for one that is absent.
func (s *clusterSeed) object(o core.Obj) (text string) {
	s.Locked(func() { text = s.buckets[string(o.Store)].Objects[s.folder+o.Key] })
	return text
}

// setObject deletes the object if the text is empty.
func (s *clusterSeed) setObject(o core.Obj, text string) {
	s.Lock()
	defer s.Unlock()
	s.buckets[string(o.Store)].Objects[s.folder+o.Key] = text
	if text == "" {
		delete(s.buckets[string(o.Store)].Objects, s.folder+o.Key)
	}
}

// objects lists the buckets in use, by key. Holds share the prefix of manifests, and are not listed as such.
func (s *clusterSeed) objects(prefix string) (all []core.Obj) {
	s.Lock()
	defer s.Unlock()
	for _, b := range s.config.AllBuckets() {
		for key := range s.buckets[b.Name].Objects {
			isHoldAmongManifests := prefix == keys.ManifestsPrefix && strings.HasPrefix(key, s.folder+keys.HoldsPrefix)
			if strings.HasPrefix(key, s.folder+prefix) && !isHoldAmongManifests {
				all = append(all, core.Obj{Store: core.Store(b.Name), Key: key[len(s.folder):]})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b core.Obj) int { return strings.Compare(a.Key, b.Key) })
	return all
}
