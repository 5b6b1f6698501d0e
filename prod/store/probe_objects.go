package store

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/prod/store/provider"
)

// listedKeys are in bytewise order, on both sides of a slash.
var listedKeys = []string{"a/1", "a/2", "a0", "b/c/d"}

// listings lists keys after present and absent ones, and in pages of one. A store that omits a key
// would make a restore drop acknowledged records.
func (p *probe) listings() error {
	if err := concurrently(listedKeys, func(name string) error {
		r, err := p.do(core.Create(p.obj(name), nil, p.soon()), probeBody)
		return explain(r, err, core.OK, "the first put of a key")
	}); err != nil {
		return err
	}
	listings := []func() error{p.listInPages}
	for _, after := range []string{"a/1", "a/15", "a/2", "b/c/c"} {
		listings = append(listings, func() error { return p.listAfter(after) })
	}
	return concurrently(listings, func(list func() error) error { return list() })
}

func (p *probe) listAfter(after string) error {
	doing := fmt.Sprintf("a listing after %q", after)
	r, err := p.do(core.List(p.s.name, p.base, p.base+after, len(listedKeys)), "")
	var got []string
	for _, item := range r.Items {
		got = append(got, strings.TrimPrefix(item.Key, p.base))
	}
	want := slices.DeleteFunc(slices.Clone(listedKeys), func(key string) bool { return key <= after })
	return cmp.Or(explain(r, err, core.OK, doing), compareKeys(doing, got, want))
}

func (p *probe) listInPages() error {
	const doing = "a listing in pages of one"
	folder := p.s.e.prefix + p.base
	var got []string
	for page, err := range p.s.newListing(p.ctx, p.s.http).pages(provider.Query{Prefix: folder, Max: 1}) {
		if err != nil {
			r, err := failed(core.KList, err)
			return explain(r, err, core.OK, doing)
		}
		for _, o := range page.Objects {
			got = append(got, strings.TrimPrefix(o.Key, folder))
		}
		if len(got) > len(listedKeys) { // It repeats keys, perhaps without end.
			break
		}
	}
	if p.s.express {
		slices.Sort(got)
	}
	return compareKeys(doing, got, listedKeys)
}

func compareKeys(doing string, got, want []string) error {
	if slices.Equal(got, want) {
		return nil
	}
	return lacksf("%s gave the keys %q, not %q: a restore from this store could lose records", doing, got, want)
}

// deletes removes an object and an absent key, and notes whether one request can do both.
func (p *probe) deletes() error {
	o := p.obj("gone-1")
	r, err := p.do(core.Create(o, nil, p.soon()), probeBody)
	if err := explain(r, err, core.OK, "the first put of a key"); err != nil {
		return err
	}
	replies, err := p.s.Delete(p.ctx, []string{o.Key, p.key("gone-2")})
	for _, r := range replies {
		if err := explain(r, err, core.OK, "a delete"); err != nil {
			return err
		}
	}
	p.can.MultiDelete = !p.s.single.Load()
	r, err = p.do(core.List(p.s.name, p.base, "", 1), "")
	if len(r.Items) > 0 {
		return lacksf("a listing shows a deleted key")
	}
	return explain(r, err, core.OK, "a listing")
}

// checksums finds one that the store really checks. Ceph accepts any CRC-32C, but checks an MD5.
func (p *probe) checksums() error {
	if !p.s.noCRC.Load() {
		r, err := p.putDamaged("crc", true)
		switch {
		case r.Outcome == core.Unknown:
			return explain(r, err, core.Damaged, "a put with a wrong CRC-32C")
		case r.Outcome != core.OK:
			return nil // Store.create notices a store that refuses every CRC-32C.
		case !p.s.noCRC.Swap(true):
			p.s.e.log.Info("a store ignores CRC-32C: PUTs carry an MD5 instead", "store", string(p.s.name))
		}
	}
	r, err := p.putDamaged("md5", false)
	if r.Outcome == core.Unknown {
		return explain(r, err, core.Damaged, "a put with a wrong MD5")
	}
	if r.Outcome == core.OK {
		p.s.e.log.Warn("a store checks no checksum, so bytes that are damaged on their way to it would be acknowledged: use https", "store", string(p.s.name))
	}
	return nil
}

// putDamaged announces the checksum of other bytes than it sends.
func (p *probe) putDamaged(name string, useCRC bool) (core.Reply, error) {
	w := p.s.writeOf(p.s.e.prefix+p.key(name), 0, p.soon())
	if err := announceChecksum(&w, bodyOf(strings.ToUpper(probeBody)), useCRC); err != nil {
		return unsure(err)
	}
	return p.putDirectly(p.ctx, w)
}

// putDirectly sends probeBody once, without the checks and fallbacks of Store.create.
func (p *probe) putDirectly(ctx context.Context, w provider.Write) (core.Reply, error) {
	w.Body, w.Size = strings.NewReader(probeBody), int64(len(probeBody))
	if err := p.s.objects.Put(ctx, p.s.http, w); err != nil {
		return failed(core.KCreate, err)
	}
	return core.Reply{}, nil
}
