// Package cheapstore is an S3 server in memory for benchmarks. A real one takes most of two cores during a
// rewrite, and so hides Nova's own limits.
//
// Every bucket exists, and a connection carries 90 MB a second. It checks conditions, expiries and CRC-32C, but
// no signature. Errors of writes to a client are ignored, since the client has left.
package cheapstore

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// New returns an empty store.
func New() *Store { return &Store{objects: map[string]*object{}, uploads: map[string]*multipart{}} }

// Store is an http.Handler.
type Store struct {
	// Shrinks compresses the objects, so that gigabytes of footers and backups fit into memory. Set it before the first use.
	Shrinks bool

	Fetched atomic.Int64 // bytes that GETs have asked for

	mu      sync.Mutex
	objects map[string]*object    // by path: /BUCKET/KEY
	paths   sortedPaths           // of the objects
	uploads map[string]*multipart // by id
}

// object never changes.
type object struct {
	content
	tag     string
	written time.Time
	meta    http.Header
}

type multipart struct {
	path   string
	header http.Header
	parts  map[string]content // by tag
}

// refusal is an S3 error; nil is success.
type refusal struct {
	status int
	code   string
}

var (
	noKey     = &refusal{404, "NoSuchKey"}
	noUpload  = &refusal{404, "NoSuchUpload"}
	unmet     = &refusal{412, "PreconditionFailed"}
	badRange  = &refusal{416, "InvalidRange"}
	malformed = &refusal{400, "MalformedXML"}
)

func (s *Store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if no := s.route(w, r); no != nil {
		_, _ = io.Copy(io.Discard, r.Body)
		w.WriteHeader(no.status)
		reply(w, "Error", leaves("Code", no.code))
	}
}

func (s *Store) route(w http.ResponseWriter, r *http.Request) *refusal {
	q := r.URL.Query()
	name, key, _ := strings.Cut(r.URL.Path[1:], "/")
	bucket := "/" + name + "/"
	signed, _ := time.Parse("20060102T150405Z", q.Get("X-Amz-Date"))
	switch {
	case q.Has("X-Amz-Expires") && time.Since(signed).Seconds() > float64(number(q.Get("X-Amz-Expires"))):
		return &refusal{403, "AccessDenied"}
	case key != "" && (r.Method == "GET" || r.Method == "HEAD"):
		return s.get(w, r)
	case key != "" && r.Method == "PUT":
		return s.put(w, r, q.Get("uploadId"))
	}
	var named struct { // by a completion, or by a deletion of many
		Tags []string `xml:"Part>ETag"`
		Keys []string `xml:"Object>Key"`
	}
	if r.ContentLength > 0 && xml.NewDecoder(r.Body).Decode(&named) != nil {
		return malformed
	}
	var answer bytes.Buffer
	defer func() { _, _ = answer.WriteTo(w) }() // without the lock
	s.mu.Lock()
	defer s.mu.Unlock()
	switch id := q.Get("uploadId"); {
	case id != "" && s.uploads[id] == nil:
		return noUpload
	case id != "" && r.Method == "POST":
		return s.complete(&answer, r, id, named.Tags)
	case id != "":
		delete(s.uploads, id)
		w.WriteHeader(http.StatusNoContent)
	case q.Has("uploads") && r.Method == "POST":
		id = fmt.Sprint(rand.Uint64())
		s.uploads[id] = &multipart{r.URL.Path, r.Header, map[string]content{}}
		reply(&answer, "InitiateMultipartUploadResult", leaves("UploadId", id))
	case q.Has("uploads"):
		var all []string
		for id, u := range s.uploads {
			if strings.HasPrefix(u.path, bucket+q.Get("prefix")) {
				all = append(all, element("Upload", leaves("Key", u.path[len(bucket):], "UploadId", id)))
			}
		}
		reply(&answer, "ListMultipartUploadsResult", append(all, leaves("IsTruncated", "false"))...)
	case q.Has("list-type"):
		reply(&answer, "ListBucketResult", s.list(bucket, q)...)
	case q.Has("delete"):
		var all []string
		for _, key := range named.Keys {
			s.remove(bucket + key)
			all = append(all, element("Deleted", leaves("Key", key)))
		}
		reply(&answer, "DeleteResult", all...)
	case r.Method == "DELETE" && key != "":
		s.remove(r.URL.Path)
		w.WriteHeader(http.StatusNoContent)
	case q.Has("versioning"):
		reply(&answer, "VersioningConfiguration")
	case q.Has("lifecycle"):
		return &refusal{404, "NoSuchLifecycleConfiguration"}
	case r.Method == "GET" || r.Method == "POST":
		return &refusal{501, "NotImplemented"}
	}
	return nil
}

// Put stores an object at a path, /BUCKET/KEY, without a request.
func (s *Store) Put(path string, body []byte) {
	o := &object{tag: newTag(), written: time.Now().UTC()}
	for b := range slices.Chunk(body, blockSize) {
		o.content = append(o.content, newBlock(b, s.Shrinks))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.set(path, o)
}

// First returns the first path with a prefix, or "".
func (s *Store) First(prefix string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if path := s.paths.next(prefix); strings.HasPrefix(path, prefix) {
		return path
	}
	return ""
}

func (s *Store) find(path string) *object {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.objects[path]
}

func (s *Store) get(w http.ResponseWriter, r *http.Request) *refusal {
	o, h, status := s.find(r.URL.Path), w.Header(), http.StatusOK
	if o == nil {
		return noKey
	}
	if r.Header.Get("If-None-Match") == o.tag {
		return &refusal{304, "NotModified"}
	}
	from, to := o.span(r.Header.Get("Range"))
	if r.Header.Get("Range") != "" {
		if from >= to {
			return badRange
		}
		status = http.StatusPartialContent
		h.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", from, to-1, o.size()))
	}
	for name, values := range o.meta {
		if strings.HasPrefix(name, "X-Amz-Meta-") {
			h[name] = values
		}
	}
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Length", strconv.Itoa(to-from))
	h.Set("ETag", o.tag)
	h.Set("Last-Modified", o.written.Format(http.TimeFormat))
	w.WriteHeader(status)
	if r.Method == "GET" {
		s.Fetched.Add(int64(to - from))
		o.slice(from, to).send(w)
	}
	return nil
}

// put writes an object, or a part of an upload.
func (s *Store) put(w http.ResponseWriter, r *http.Request, id string) *refusal {
	source, result, tag := s.receive, "CopyObjectResult", newTag()
	copies := r.Header.Get("X-Amz-Copy-Source") != ""
	if copies {
		source = s.copied
	}
	c, no := source(r)
	if no != nil {
		return no
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if u := s.uploads[id]; u != nil {
		u.parts[tag], result = c, "CopyPartResult"
	} else if id != "" {
		return noUpload
	} else if !s.publish(r, &object{c, tag, time.Now().UTC(), r.Header}) {
		return unmet
	}
	w.Header().Set("ETag", tag)
	if copies {
		reply(w, result, leaves("ETag", tag))
	}
	return nil
}

// copied takes as long as a connection would.
func (s *Store) copied(r *http.Request) (content, *refusal) {
	path, _ := url.PathUnescape(r.Header.Get("X-Amz-Copy-Source"))
	o := s.find("/" + strings.TrimPrefix(path, "/"))
	if o == nil {
		return nil, noKey
	}
	c := o.slice(o.span(r.Header.Get("X-Amz-Copy-Source-Range")))
	newWire().carry(c.size())
	return c, nil
}

// The next five need s.mu.

func (s *Store) complete(w io.Writer, r *http.Request, id string, tags []string) *refusal {
	o := &object{nil, newTag(), time.Now().UTC(), s.uploads[id].header}
	for _, tag := range tags {
		part, ok := s.uploads[id].parts[tag]
		if !ok {
			return &refusal{400, "InvalidPart"}
		}
		o.content = append(o.content, part...)
	}
	if !s.publish(r, o) {
		return unmet
	}
	delete(s.uploads, id)
	reply(w, "CompleteMultipartUploadResult", leaves("ETag", o.tag))
	return nil
}

// publish stores an object if the request's conditions hold.
func (s *Store) publish(r *http.Request, o *object) bool {
	_, exists := s.objects[r.URL.Path]
	if exists && r.Header.Get("If-None-Match") == "*" {
		return false
	}
	if tag := r.Header.Get("If-Match"); tag != "" && (!exists || s.objects[r.URL.Path].tag != tag) {
		return false
	}
	s.set(r.URL.Path, o)
	return true
}

func (s *Store) set(path string, o *object) {
	if s.objects[path] == nil {
		s.paths = s.paths.with(path)
	}
	s.objects[path] = o
}

func (s *Store) remove(path string) {
	if s.objects[path] != nil {
		s.paths = s.paths.without(path)
		delete(s.objects, path)
	}
}

// list returns a page. Its token is the first path of the next one.
func (s *Store) list(bucket string, q url.Values) []string {
	var files, folders []string
	under, mark, most := bucket+q.Get("prefix"), q.Get("delimiter"), min(cmp.Or(number(q.Get("max-keys")), 1000), 1000)
	for from := max(under, bucket+q.Get("start-after")+"\x00", q.Get("continuation-token")); ; {
		path := s.paths.next(from)
		if !strings.HasPrefix(path, under) {
			return append(append(files, folders...), leaves("IsTruncated", "false"))
		}
		o := s.objects[path]
		if len(files)+len(folders) == most {
			return append(append(files, folders...), leaves("IsTruncated", "true", "NextContinuationToken", path))
		}
		if name, _, deeper := strings.Cut(path[len(under):], mark); deeper && mark != "" {
			folders = append(folders, element("CommonPrefixes", leaves("Prefix", q.Get("prefix")+name+mark)))
			from = under + name + mark + "\xff"
			continue
		}
		size, written := strconv.Itoa(o.size()), o.written.Format(time.RFC3339)
		files = append(files, element("Contents", leaves("Key", path[len(bucket):], "Size", size, "ETag", o.tag, "LastModified", written)))
		from = path + "\x00"
	}
}

func newTag() string      { return fmt.Sprintf(`"%016x"`, rand.Uint64()) }
func number(s string) int { n, _ := strconv.Atoi(s); return n }

func reply(w io.Writer, name string, inner ...string) {
	_, _ = io.WriteString(w, element(name, inner...))
}

func element(name string, inner ...string) string {
	return "<" + name + ">" + strings.Join(inner, "") + "</" + name + ">"
}

// leaves takes names and values in turn.
func leaves(pairs ...string) (all string) {
	for pair := range slices.Chunk(pairs, 2) {
		var text strings.Builder
		_ = xml.EscapeText(&text, []byte(pair[1]))
		all += element(pair[0], text.String())
	}
	return all
}

// Last returns the last path with a prefix, or "". It visits them all.
func (s *Store) Last(prefix string) (last string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for path := s.paths.next(prefix); strings.HasPrefix(path, prefix); path = s.paths.next(path + "\x00") {
		last = path
	}
	return last
}
