package memstores

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/xml"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/prod/store"
	"nova/sim/world"
)

// S3Server answers as a plain S3 server does, out of a Model. What is not the cluster's own is kept beside it.
type S3Server struct {
	Model   *Model
	Service time.Duration         // a request that was admitted lands within this, or not at all
	Faults  func(*Request) Faults // is called once for each request
	Pending *sync.WaitGroup       // counts the requests that have not ended

	Overwrites bool // it lets a PUT replace a slot or a settled object, as only a backup copy needs
}

// ServeHTTP answers one request.
func (b *S3Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.Pending.Add(1)
	defer b.Pending.Done()
	admitted := now()
	began := time.Now()
	body, err := io.ReadAll(r.Body)
	if err != nil || time.Since(began) > b.Service/2 {
		panic(http.ErrAbortHandler) // it came half, or too slowly
	}
	q := &Request{HTTP: r, body: string(body), Admitted: admitted}
	q.Bucket, q.Key, _ = strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	q.Caller, _ = r.Context().Value(callerKey{}).(Process)
	q.faults = b.Faults(q)
	way := q.faults.StoreTrip(q)
	if q.meets(StoreHung) { // until whoever runs it has seen that, and begins it anew
		for r.Context().Err() == nil && q.meets(StoreHung) {
			time.Sleep(50 * time.Millisecond)
		}
		panic(http.ErrAbortHandler)
	}
	if way.Lost || q.meets(StoreDown) || q.meets(BucketDown) {
		panic(http.ErrAbortHandler)
	}
	switch {
	case q.injects(Refused), r.Method == http.MethodPut && strings.Contains(q.Key, keys.SlotsPrefix) && q.meets(SlotsRefused):
		q.refuse(w, http.StatusForbidden, "AccessDenied", "the token has expired")
		return
	case q.injects(Busy):
		q.refuse(w, http.StatusServiceUnavailable, "SlowDown", "reduce your request rate")
		return
	}
	if r.Method != http.MethodGet && q.injects(LandedLate) {
		way.There = q.faults.Between(0, b.Service/2-10*time.Millisecond)
	}
	if r.Method == http.MethodPut && strings.Contains(q.Key, keys.LogsPrefix) && q.meets(LogSlow) {
		way.There = b.Service / 4
	}
	time.Sleep(way.There)
	answer := b.answer(q)
	if way.Unanswered {
		panic(http.ErrAbortHandler)
	}
	time.Sleep(way.Back)
	if q.Key == "" && q.injects(BodyBroke) {
		w = brokenBody{w}
	}
	answer(w)
}

// brokenBody ends an answer half-way through its first write.
type brokenBody struct{ http.ResponseWriter }

func (w brokenBody) Write(p []byte) (int, error) {
	_, _ = w.ResponseWriter.Write(p[:len(p)/2])
	_ = http.NewResponseController(w.ResponseWriter).Flush()
	panic(http.ErrAbortHandler)
}

// Request is a request on its way through the S3 server.
type Request struct {
	HTTP        *http.Request
	Caller      Process // or nil
	Bucket, Key string
	Admitted    core.Ms

	body   string
	faults Faults
}

func (q *Request) meets(f Fault) bool   { return q.faults.Meets(f, q.Bucket+"/"+q.Key) }
func (q *Request) injects(f Fault) bool { return q.faults.Injects(f, q.Bucket+"/"+q.Key) }

// Obj is the object that the request names.
func (q *Request) Obj() core.Obj { return core.Obj{Store: core.Store(q.Bucket), Key: q.Key} }

// refuse answers with an error.
func (q *Request) refuse(w http.ResponseWriter, status int, code, text string) {
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	if q.HTTP.Method != http.MethodHead {
		_ = xml.NewEncoder(w).Encode(struct {
			XMLName xml.Name `xml:"Error"`
			Code    string
			Message string
		}{Code: code, Message: text})
	}
}

// until is when the request's signature runs out; 0: it has no such time.
func (q *Request) until() core.Ms {
	v := q.HTTP.URL.Query()
	date, err := time.Parse("20060102T150405Z", v.Get("X-Amz-Date"))
	life, err2 := strconv.ParseInt(v.Get("X-Amz-Expires"), 10, 64)
	if err != nil || err2 != nil {
		return 0
	}
	return core.Ms(date.UnixMilli() + 1000*life)
}

// apply lands an operation where it belongs. The laws know the cluster's keys as the
// core does, without the id of the cluster.
func (b *S3Server) apply(q *Request, op core.Op) core.Reply {
	b.Model.Mu.Lock()
	defer b.Model.Mu.Unlock()
	b.Model.Caller = q.Caller
	defer func() { b.Model.Caller = nil }()
	if op.Kind == core.KDelete {
		b.Model.deleted.add(op.Store, op.Key, 1)
	}
	if key, own := OwnKey(op.Key); own {
		if op.Kind == core.KCreate {
			b.Model.owners[strings.TrimSuffix(op.Key, key)] = true
		}
		op.Key = key
		return b.Model.Apply(op, world.When{Admitted: q.Admitted})
	}
	if op.Until == 0 {
		op.Until = q.Admitted + 1
	}
	r := b.Model.Beside.Apply(&op, world.When{Now: now(), Admitted: q.Admitted})
	b.Model.observer.Applied(&op, world.When{Admitted: q.Admitted}, &r, false)
	b.Model.Beside.Changes = nil
	return r
}

// OwnKey is the key that the core gave to an object, if it is one of the cluster's
// rather than of what stands beside them.
func OwnKey(key string) (string, bool) {
	id, rest, _ := strings.Cut(key, "/")
	return rest, len(id) == 32 && !strings.HasPrefix(rest, store.Reserved)
}

type responder func(http.ResponseWriter)

// answer does what a request asks, and returns what is to be said.
func (b *S3Server) answer(q *Request) responder {
	v := q.HTTP.URL.Query()
	o, until := q.Obj(), q.until()
	switch {
	case b.Model.Beside.Bucket(o.Store) == nil:
		return q.error(http.StatusNotFound, "NoSuchBucket", "there is no such bucket")
	case q.Key == "" && v.Has("delete"):
		return b.deleteMany(q)
	case q.Key == "" && v.Has("uploads"):
		return b.uploads(q)
	case q.Key == "" && v.Has("list-type"):
		return b.list(q)
	case q.Key == "" && v.Has("versioning"):
		return document(struct {
			XMLName xml.Name `xml:"VersioningConfiguration"`
		}{})
	case q.Key == "":
		return q.error(http.StatusNotFound, "NoSuchLifecycleConfiguration", "there is none")
	case q.HTTP.Method == http.MethodPut && v.Has("partNumber"):
		return b.part(q, v, until)
	case q.HTTP.Method == http.MethodPut:
		if q.HTTP.Header.Get("If-None-Match") != "*" { // it takes the place of what stands there
			if _, own := OwnKey(q.Key); own && !b.Overwrites {
				return q.error(http.StatusNotImplemented, "NotImplemented", "nothing of the cluster's is ever replaced")
			}
			b.apply(q, core.Delete(o))
		}
		if sum := q.HTTP.Header.Get("X-Amz-Checksum-Crc32c"); sum != "" && sum != checksum(q.body) {
			return q.error(http.StatusBadRequest, "BadDigest", "the body has another checksum")
		}
		return q.reply(b.apply(q, core.Create(o, core.LiteralBody(q.body), until)))
	case q.HTTP.Method == http.MethodPost && v.Has("uploads"):
		r := b.apply(q, core.CreateUpload(o, until))
		if r.Outcome != core.OK {
			return q.reply(r)
		}
		return document(struct {
			XMLName  xml.Name `xml:"InitiateMultipartUploadResult"`
			UploadId string
		}{UploadId: r.Val})
	case q.HTTP.Method == http.MethodPost:
		return b.complete(q, v.Get("uploadId"), until)
	case q.HTTP.Method == http.MethodDelete && v.Has("uploadId"):
		return q.reply(b.apply(q, core.Abort(o, v.Get("uploadId"))))
	case q.HTTP.Method == http.MethodDelete:
		return q.reply(b.apply(q, core.Delete(o)))
	case q.HTTP.Method == http.MethodHead:
		r := b.apply(q, core.Stat(o))
		if r.Outcome != core.OK {
			return q.reply(r)
		}
		written := b.written(o)
		return func(w http.ResponseWriter) {
			w.Header().Set("Content-Length", strconv.FormatInt(r.Size, 10))
			w.Header().Set("Last-Modified", written.UTC().Format(http.TimeFormat))
		}
	}
	return b.get(q)
}

// written is when an object landed, or now if it is gone.
func (b *S3Server) written(o core.Obj) time.Time {
	b.Model.Mu.Lock()
	defer b.Model.Mu.Unlock()
	of := b.Model.Beside
	if key, own := OwnKey(o.Key); own {
		of, o.Key = b.Model.World, key
	}
	if object := of.Bucket(o.Store).Lookup(o.Key); object != nil {
		return time.UnixMilli(int64(object.Born))
	}
	return time.Now()
}

func checksum(body string) string {
	sum := crc32.Checksum([]byte(body), crc32.MakeTable(crc32.Castagnoli))
	return base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, sum))
}

func (q *Request) error(status int, code, text string) responder {
	return func(w http.ResponseWriter) { q.refuse(w, status, code, text) }
}

// reply says an outcome that has no answer of its own.
func (q *Request) reply(r core.Reply) responder {
	switch r.Outcome {
	case core.OK:
		if q.HTTP.Method == http.MethodDelete {
			return func(w http.ResponseWriter) { w.WriteHeader(http.StatusNoContent) }
		}
		return func(w http.ResponseWriter) { w.Header().Set("ETag", `"`+r.Val+`"`) }
	case core.Absent:
		if q.HTTP.URL.Query().Has("uploadId") {
			return q.error(http.StatusNotFound, "NoSuchUpload", "there is no such upload")
		}
		return q.error(http.StatusNotFound, "NoSuchKey", "there is no such key")
	case core.Exists:
		return q.error(http.StatusPreconditionFailed, "PreconditionFailed", "an object stands at the key")
	case core.OutOfRange:
		return q.error(http.StatusRequestedRangeNotSatisfiable, "InvalidRange", "the object is shorter")
	case core.Damaged:
		return q.error(http.StatusBadRequest, "BadDigest", r.Val)
	case core.Refused:
		if r.Val == world.SourceAbsent {
			return q.error(http.StatusNotFound, "NoSuchKey", r.Val)
		}
		return q.error(http.StatusForbidden, "AccessDenied", r.Val)
	default:
		return q.error(http.StatusInternalServerError, "InternalError", r.Outcome.String())
	}
}

// document is an answer in XML.
func document(v any) responder {
	return func(w http.ResponseWriter) {
		w.Header().Set("Content-Type", "application/xml")
		_ = xml.NewEncoder(w).Encode(v)
	}
}

// get answers a GET of a whole object, of a range, or of a suffix.
func (b *S3Server) get(q *Request) responder {
	if strings.Contains(q.Key, "/chain/") || strings.Contains(q.Key, "/data/") {
		b.Model.Locked(func() { b.Model.Gets++ })
	}
	st := b.apply(q, core.Stat(q.Obj()))
	if st.Outcome != core.OK {
		return q.reply(st)
	}
	from, end := int64(0), st.Size
	span, ranged := strings.CutPrefix(q.HTTP.Header.Get("Range"), "bytes=")
	if first, last, _ := strings.Cut(span, "-"); ranged && first == "" {
		n, _ := strconv.ParseInt(last, 10, 64)
		from = max(0, st.Size-n)
	} else if ranged {
		from, _ = strconv.ParseInt(first, 10, 64)
		n, _ := strconv.ParseInt(last, 10, 64)
		end = min(st.Size, n+1)
	}
	if ranged && from >= st.Size {
		return q.reply(core.Reply{Outcome: core.OutOfRange})
	}
	r := core.Reply{}
	if end > from {
		if r = b.apply(q, core.ReadRange(q.Obj(), from, end-from)); r.Outcome != core.OK {
			return q.reply(r)
		}
	}
	if _, own := OwnKey(q.Key); own && r.Val != "" && q.injects(BodyDamaged) {
		damaged := []byte(r.Val)
		damaged[q.faults.Between(0, time.Duration(len(damaged)-1))] ^= 2 // Not the bit of world.Body.Flipped, whose damage it could undo.
		r.Val = string(damaged)
	}
	return func(w http.ResponseWriter) {
		w.Header().Set("Content-Length", strconv.Itoa(len(r.Val)))
		w.Header().Set("ETag", `"object"`)
		if ranged {
			w.Header().Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", from, end-1, st.Size))
			w.WriteHeader(http.StatusPartialContent)
		}
		if len(r.Val) > 1 && q.injects(BodyBroke) {
			w = brokenBody{w}
		}
		_, _ = io.WriteString(w, r.Val)
	}
}

// part stores a part that was sent, or that is copied from another object.
func (b *S3Server) part(q *Request, v url.Values, until core.Ms) responder {
	num, _ := strconv.Atoi(v.Get("partNumber"))
	source := q.HTTP.Header.Get("X-Amz-Copy-Source")
	if source == "" {
		return q.reply(b.apply(q, core.UploadPart(q.Obj(), v.Get("uploadId"), num, core.LiteralBody(q.body), until)))
	}
	plain, err := url.PathUnescape(source)
	bucket, key, ok := strings.Cut(strings.TrimPrefix(plain, "/"), "/")
	var first, last int64
	if _, err2 := fmt.Sscanf(q.HTTP.Header.Get("X-Amz-Copy-Source-Range"), "bytes=%d-%d", &first, &last); err != nil || err2 != nil || !ok {
		return q.error(http.StatusBadRequest, "InvalidArgument", "the source does not parse")
	}
	if own, ok := OwnKey(key); ok {
		key = own
	}
	from := core.Piece{Kind: core.Range, NoCRC: true, From: core.Obj{Store: core.Store(bucket), Key: key}, Off: first, Len: last - first + 1}
	r := b.apply(q, core.CopyPart(q.Obj(), v.Get("uploadId"), num, from, until))
	if r.Outcome != core.OK {
		return q.reply(r)
	}
	return document(struct {
		XMLName xml.Name `xml:"CopyPartResult"`
		ETag    string
	}{ETag: `"` + r.Val + `"`})
}

func (b *S3Server) complete(q *Request, upload string, until core.Ms) responder {
	var in struct {
		Part []struct {
			PartNumber int
			ETag       string
		}
	}
	if err := xml.Unmarshal([]byte(q.body), &in); err != nil {
		return q.error(http.StatusBadRequest, "MalformedXML", err.Error())
	}
	tags := make([]string, len(in.Part))
	for i := range in.Part {
		tags[i] = strings.Trim(in.Part[i].ETag, `"`)
	}
	if q.injects(CompleteFailed) {
		return q.error(http.StatusOK, "InternalError", "please try again")
	}
	r := b.apply(q, core.Complete(q.Obj(), upload, tags, until))
	if r.Outcome != core.OK {
		return q.reply(r)
	}
	return document(struct {
		XMLName xml.Name `xml:"CompleteMultipartUploadResult"`
		ETag    string
	}{ETag: `"whole"`})
}
