package host

import (
	"encoding/xml"
	"net/http"
	"nova/core"
	"slices"
	"strconv"
	"strings"
	"time"
)

type entry struct {
	Key          string
	UploadId     string `xml:",omitempty"`
	Size         int64
	LastModified string
}

func (b *bucketServer) list(q *s3Request) responder {
	v := q.r.URL.Query()
	out := struct {
		XMLName               xml.Name `xml:"ListBucketResult"`
		IsTruncated           bool
		NextContinuationToken string `xml:",omitempty"`
		Contents              []entry
		CommonPrefixes        []struct{ Prefix string }
	}{}
	prefix, _ := ownKey(v.Get("prefix"))
	id := strings.TrimSuffix(v.Get("prefix"), prefix)
	if v.Get("delimiter") != "" { // whose keys are in the bucket? Each cluster has an object beside its own
		r := b.apply(q, core.List(core.Store(q.bucket), "", "", 1000))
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
	if q.strikes(pageCut) {
		most = 1
	}
	after := max(v.Get("start-after"), v.Get("continuation-token"))
	op := core.List(core.Store(q.bucket), v.Get("prefix"), after, most)
	if _, own := ownKey(v.Get("prefix")); own {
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

func (b *bucketServer) uploads(q *s3Request) responder {
	prefix := q.r.URL.Query().Get("prefix")
	out := struct {
		XMLName     xml.Name `xml:"ListMultipartUploadsResult"`
		IsTruncated bool
		Upload      []entry
	}{}
	b.s.mu.Lock()
	defer b.s.mu.Unlock()
	of, id := b.s.beside, ""
	if key, own := ownKey(prefix); own {
		of, id, prefix = b.s.world, strings.TrimSuffix(prefix, key), key
	}
	for _, u := range of.Bucket(core.Store(q.bucket)).Uploads() {
		if strings.HasPrefix(u.Key, prefix) {
			out.Upload = append(out.Upload, entry{Key: id + u.Key, UploadId: u.ID})
		}
	}
	return document(out)
}

func (b *bucketServer) deleteMany(q *s3Request) responder {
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
		if q.strikes(keyRefused) {
			if b.net.between(0, 1) == 0 {
				out.Error = append(out.Error, struct{ Key, Code string }{o.Key, "InternalError"})
			}
			continue
		}
		if b.apply(q, core.Delete(core.Obj{Store: core.Store(q.bucket), Key: o.Key})).Outcome == core.OK {
			out.Deleted = append(out.Deleted, struct{ Key string }{o.Key})
		}
	}
	return document(out)
}
