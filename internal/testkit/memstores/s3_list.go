package memstores

import (
	"cmp"
	"encoding/xml"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"nova/core"
	"nova/prod/store"
)

type entry struct {
	Key          string
	UploadId     string `xml:",omitempty"`
	Size         int64
	LastModified string
}

// afterAll sorts after every key, and is valid in XML.
const afterAll = "\uFFFD"

type listPage struct {
	XMLName               xml.Name `xml:"ListBucketResult"`
	IsTruncated           bool
	NextContinuationToken string `xml:",omitempty"`
	Contents              []entry
	CommonPrefixes        []struct{ Prefix string }
}

func (p *listPage) add(key string, size int64) {
	p.Contents = append(p.Contents, entry{Key: key, Size: size, LastModified: time.Now().UTC().Format(time.RFC3339)})
	p.NextContinuationToken = key
}

func (p *listPage) entries() int { return len(p.Contents) + len(p.CommonPrefixes) }

func (b *S3Server) list(q *Request) responder {
	v := q.HTTP.URL.Query()
	most, _ := strconv.Atoi(v.Get("max-keys"))
	most = cmp.Or(most, 1000)
	after := max(v.Get("start-after"), v.Get("continuation-token"))
	if v.Get("delimiter") != "" {
		return b.listFolders(q, v.Get("prefix"), after, most)
	}
	if q.injects(PageCut) {
		most = 1
	}
	op := core.List(core.Store(q.Bucket), v.Get("prefix"), after, most)
	r := b.listBoth(q, op)
	if r.Outcome != core.OK {
		return q.reply(r)
	}
	out, end := listPage{IsTruncated: r.More}, b.Model.pageEnd(op.Store, op.Key, after)
	for _, it := range r.Items {
		if end == "" || it.Key <= end {
			out.add(it.Key, it.Size)
		}
	}
	if end != "" && out.entries() < most {
		return b.endAmongDeleted(out, end)
	}
	return document(out)
}

// listBoth returns complete keys. A cluster's whole folder has those of both Model.World and Model.Beside.
func (b *S3Server) listBoth(q *Request, op core.Op) (r core.Reply) {
	prefix, own := OwnKey(op.Key)
	if !own {
		return b.apply(q, op)
	}
	folder, isOwner := strings.TrimSuffix(op.Key, prefix), false
	b.Model.Locked(func() { isOwner = len(b.Model.owners) == 0 || b.Model.owners[folder] })
	if isOwner {
		r = b.apply(q, core.List(op.Store, op.Key, strings.TrimPrefix(op.End, folder), int(op.Num)))
	}
	for i := range r.Items {
		r.Items[i].Key = folder + r.Items[i].Key
	}
	if prefix != "" || r.Outcome != core.OK {
		return r
	}
	beside := b.apply(q, core.List(op.Store, folder+store.Reserved, op.End, int(op.Num)))
	all := append(r.Items, beside.Items...)
	slices.SortFunc(all, func(x, y core.Item) int { return strings.Compare(x.Key, y.Key) })
	n := min(len(all), int(op.Num))
	return core.Reply{Outcome: beside.Outcome, Items: all[:n], More: r.More || beside.More || n < len(all)}
}

// listFolders shows whose keys are in the bucket. Each cluster has an object in Model.Beside.
func (b *S3Server) listFolders(q *Request, prefix, after string, most int) responder {
	out := listPage{NextContinuationToken: after}
	for store := core.Store(q.Bucket); ; {
		next := b.apply(q, core.List(store, prefix, out.NextContinuationToken, 1)).Items
		if end := b.Model.pageEnd(store, prefix, out.NextContinuationToken); end != "" && (len(next) == 0 || end < next[0].Key) {
			return b.endAmongDeleted(out, end)
		}
		if len(next) == 0 || out.entries() == most {
			out.IsTruncated = len(next) > 0
			return document(out)
		}
		if name, _, isFolder := strings.Cut(next[0].Key[len(prefix):], "/"); isFolder {
			out.CommonPrefixes = append(out.CommonPrefixes, struct{ Prefix string }{prefix + name + "/"})
			out.NextContinuationToken = prefix + name + "/" + afterAll
		} else {
			out.add(next[0].Key, next[0].Size)
		}
	}
}

func (b *S3Server) endAmongDeleted(out listPage, end string) responder {
	out.IsTruncated, out.NextContinuationToken = true, end
	if out.entries() == 0 {
		b.Model.Locked(func() { b.Model.deleted.emptyPages++ })
	}
	return document(out)
}

func (b *S3Server) uploads(q *Request) responder {
	prefix := q.HTTP.URL.Query().Get("prefix")
	out := struct {
		XMLName     xml.Name `xml:"ListMultipartUploadsResult"`
		IsTruncated bool
		Upload      []entry
	}{}
	b.Model.Mu.Lock()
	defer b.Model.Mu.Unlock()
	of, id := b.Model.Beside, ""
	if key, own := OwnKey(prefix); own {
		of, id, prefix = b.Model.World, strings.TrimSuffix(prefix, key), key
	}
	for _, u := range of.Bucket(core.Store(q.Bucket)).Uploads() {
		if strings.HasPrefix(u.Key, prefix) {
			out.Upload = append(out.Upload, entry{Key: id + u.Key, UploadId: u.ID})
		}
	}
	return document(out)
}

func (b *S3Server) deleteMany(q *Request) responder {
	var in struct{ Object []struct{ Key string } }
	if err := xml.Unmarshal([]byte(q.body), &in); err != nil {
		return q.error(http.StatusBadRequest, "MalformedXML", err.Error())
	}
	out := struct {
		XMLName xml.Name `xml:"DeleteResult"`
		Deleted []struct{ Key string }
		Error   []struct{ Key, Code string }
	}{}
	for _, o := range in.Object {
		if q.injects(KeyRefused) {
			if q.faults.Between(0, 1) == 0 {
				out.Error = append(out.Error, struct{ Key, Code string }{o.Key, "InternalError"})
			}
			continue
		}
		if b.apply(q, core.Delete(core.Obj{Store: core.Store(q.Bucket), Key: o.Key})).Outcome == core.OK {
			out.Deleted = append(out.Deleted, struct{ Key string }{o.Key})
		}
	}
	return document(out)
}
