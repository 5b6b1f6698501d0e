package memstores

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"net/http"
	"time"

	"nova/core"
	"nova/prod/driver"
	"nova/prod/store/provider"
)

// Bucket makes a directory in memory count as a bucket, without the cost of HTTP. It sends nothing.
type Bucket struct {
	Of           *Directory
	NoOverwrites bool
}

// ErrForbidden is the answer 403.
var ErrForbidden = &provider.Error{Status: http.StatusForbidden, Cause: provider.Refused}

// About implements provider.Cloud.
func (b Bucket) About() provider.About {
	return provider.About{Scheme: b.Of.Name, URL: "http://bucket.invalid", Networked: true, ChecksCRC: true, RefusesLateWrites: true}
}

func (b Bucket) Bucket(string) provider.Bucket { return b }
func (Bucket) IsListing(*http.Request) bool    { return false }

// Inspect finds no settings.
func (Bucket) Inspect(context.Context, provider.Sender, string, []string, string) (provider.Settings, error) {
	return provider.Settings{}, nil
}

func answerOf(reply core.Reply, err error) error {
	return cmp.Or(map[core.Outcome]error{
		core.Absent:     &provider.Error{Status: http.StatusNotFound, Cause: provider.NoObject},
		core.Exists:     &provider.Error{Status: http.StatusPreconditionFailed, Cause: provider.Exists},
		core.OutOfRange: &provider.Error{Status: http.StatusRequestedRangeNotSatisfiable, Cause: provider.OutOfRange},
	}[reply.Outcome], err)
}

// Put implements provider.Bucket.
func (b Bucket) Put(ctx context.Context, _ provider.Sender, w provider.Write) error {
	text, err := io.ReadAll(w.Body)
	body := &driver.Body{N: int64(len(text)), Open: func() io.ReadCloser { return io.NopCloser(bytes.NewReader(text)) }}
	switch {
	case err != nil || ctx.Err() != nil:
		return errors.Join(err, ctx.Err())
	case w.Replace && b.NoOverwrites:
		return ErrForbidden
	case w.Replace:
		return b.Of.Replace(w.Key, body)
	}
	return answerOf(b.Of.Do(ctx, core.Create(core.Obj{Key: w.Key}, nil, math.MaxInt64), body))
}

// Get implements provider.Bucket.
func (b Bucket) Get(ctx context.Context, _ provider.Sender, r provider.Read) (provider.Content, error) {
	if r.Tail { // It answers with the whole object, as a server that ignores ranges does.
		r.Off = 0
	}
	body, reply, err := b.Of.Open(ctx, r.Key, r.Off, -1)
	return provider.Content{Body: body, Off: r.Off, Size: reply.Size}, answerOf(reply, err)
}

// Stat implements provider.Bucket.
func (b Bucket) Stat(ctx context.Context, _ provider.Sender, key string) (provider.Object, error) {
	reply, err := b.Of.Do(ctx, core.Stat(core.Obj{Key: key}), nil)
	return provider.Object{Key: key, Size: reply.Size, Written: time.Now()}, answerOf(reply, err)
}

// Delete implements provider.Bucket.
func (b Bucket) Delete(ctx context.Context, _ provider.Sender, key string) error {
	_, err := b.Of.Delete(ctx, []string{key})
	return err
}

// List implements provider.Bucket.
func (b Bucket) List(ctx context.Context, _ provider.Sender, q provider.Query) (page provider.Page, err error) {
	if q.Folders {
		page.Folders, err = b.Of.folders(ctx, q.Prefix)
		return page, err
	}
	reply, err := b.Of.Do(ctx, core.List("", q.Prefix, max(q.After, q.Token), cmp.Or(q.Max, 1000)), nil)
	for _, item := range reply.Items {
		page.Objects = append(page.Objects, provider.Object{Key: item.Key, Size: item.Size})
		if reply.More {
			page.Next = item.Key
		}
	}
	return page, err
}
