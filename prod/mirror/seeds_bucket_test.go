package mirror

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"net/http"
	"time"

	"nova/core"
	"nova/internal/provider"
	"nova/internal/testkit/memstores"
)

// memoryBucket makes a directory in memory count as a bucket, without the cost of HTTP. It sends nothing.
type memoryBucket struct {
	provider.Cloud
	of           *memstores.Directory
	noOverwrites bool
}

var errForbidden = &provider.Error{Status: http.StatusForbidden, Cause: provider.Refused}

func (b memoryBucket) About() provider.About {
	return provider.About{Scheme: b.of.Name, URL: "http://bucket.invalid", Networked: true, ChecksCRC: true, RefusesLateWrites: true}
}

func (b memoryBucket) Bucket(string) provider.Bucket { return b }

func answerOf(reply core.Reply, err error) error {
	return cmp.Or(map[core.Outcome]error{
		core.Absent:     &provider.Error{Status: http.StatusNotFound, Cause: provider.NoObject},
		core.Exists:     &provider.Error{Status: http.StatusPreconditionFailed, Cause: provider.Exists},
		core.OutOfRange: &provider.Error{Status: http.StatusRequestedRangeNotSatisfiable, Cause: provider.OutOfRange},
	}[reply.Outcome], err)
}

func (b memoryBucket) Put(ctx context.Context, _ provider.Sender, w provider.Write) error {
	text, err := io.ReadAll(w.Body)
	switch {
	case err != nil || ctx.Err() != nil:
		return errors.Join(err, ctx.Err())
	case w.Replace && b.noOverwrites:
		return errForbidden
	case w.Replace:
		return b.of.Replace(w.Key, bodyOf(string(text)))
	}
	return answerOf(b.of.Do(ctx, core.Create(core.Obj{Key: w.Key}, nil, math.MaxInt64), bodyOf(string(text))))
}

func (b memoryBucket) Get(ctx context.Context, _ provider.Sender, r provider.Read) (provider.Content, error) {
	body, reply, err := b.of.Open(ctx, r.Key, r.Off, -1)
	return provider.Content{Body: body, Off: r.Off, Size: reply.Size}, answerOf(reply, err)
}

func (b memoryBucket) Stat(ctx context.Context, _ provider.Sender, key string) (provider.Object, error) {
	reply, err := b.of.Do(ctx, core.Stat(core.Obj{Key: key}), nil)
	return provider.Object{Key: key, Size: reply.Size, Written: time.Now()}, answerOf(reply, err)
}

func (b memoryBucket) Delete(ctx context.Context, _ provider.Sender, key string) error {
	_, err := b.of.Delete(ctx, []string{key})
	return err
}

func (b memoryBucket) List(ctx context.Context, _ provider.Sender, q provider.Query) (page provider.Page, err error) {
	if q.Folders {
		page.Folders, err = b.of.Folders(q.Prefix)
		return page, err
	}
	reply, err := b.of.Do(ctx, core.List("", q.Prefix, max(q.After, q.Token), cmp.Or(q.Max, 1000)), nil)
	for _, item := range reply.Items {
		page.Objects = append(page.Objects, provider.Object{Key: item.Key, Size: item.Size})
		if reply.More {
			page.Next = item.Key
		}
	}
	return page, err
}
