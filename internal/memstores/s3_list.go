package memstores

import (
	"encoding/xml"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"nova/core"
)

type entry struct {
	Key          string
	UploadId     string `xml:",omitempty"`
	Size         int64
	LastModified string
}

func (b *S3Server) list(q *Request) responder {
	v := q.HTTP.URL.Query()
	out := struct {
		XMLName               xml.Name `xml:"ListBucketResult"`
		IsTruncated           bool
		NextContinuationToken string `xml:",omitempty"`
		Contents              []entry
		CommonPrefixes        []struct{ Prefix string }
	}{}
	prefix, _ := OwnKey(v.Get("prefix"))
	id := strings.TrimSuffix(v.Get("prefix"), prefix)
	if v.Get("delimiter") != "" { // whose keys are in the bucket? Each cluster has an object beside its own
		r := b.apply(q, core.List(core.Store(q.Bucket), "", "", 1000))
		for _, it := range r.Items {
			id, _, _ := strings.Cut(it.Key, "/")
			if p := struct{ Prefix string }{id + "/"}; !slices.Contains(out.CommonPrefixes, p) {
				out.CommonPrefixes = append(out.CommonPrefixes, p)
			}
		}
		return document(out)
	}
	most, _ := strconv.Atoi(v.Get("max-keys"))
	if most == 0 {
		most = 1000
	}
	if q.injects(PageCut) {
		most = 1
	}
	after := max(v.Get("start-after"), v.Get("continuation-token"))
	op := core.List(core.Store(q.Bucket), v.Get("prefix"), after, most)
	if _, own := OwnKey(v.Get("prefix")); own {
		op.End = strings.TrimPrefix(after, id)
	} else {
		id = ""
	}
	r := b.apply(q, op)
	if r.Outcome != core.OK {
		return q.reply(r)
	}
	out.IsTruncated = r.More
	for _, it := range r.Items {
		out.Contents = append(out.Contents, entry{Key: id + it.Key, Size: it.Size, LastModified: time.Now().UTC().Format(time.RFC3339)})
		out.NextContinuationToken = id + it.Key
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
