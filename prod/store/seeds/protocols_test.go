package seeds

import (
	"encoding/json"
	"encoding/xml"
	"fmt"
	"html"
	"io"
	"maps"
	"mime"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

func (b *bucket) serveS3(w http.ResponseWriter, r *http.Request, body string) {
	key, q := strings.TrimPrefix(strings.TrimPrefix(r.URL.Path, "/bucket"), "/"), r.URL.Query()
	_, exists := b.objects[key]
	switch isListing := key == "" && r.Method == http.MethodGet; {
	case q.Has("versioning") && b.versioned:
		say(w, "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	case q.Has("versioning"):
		say(w, "<VersioningConfiguration/>")
	case q.Has("lifecycle") && b.hidesRules:
		b.refuse(w, accessDenied)
	case q.Has("lifecycle") && (b.expires || b.expiresVersions):
		status := map[bool]string{false: "Disabled", true: "Enabled"}
		say(w, "<LifecycleConfiguration><Rule><Status>%s</Status><Expiration><Days>1</Days></Expiration></Rule>", status[b.expires])
		say(w, "<Rule><Status>%s</Status><NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>", status[b.expiresVersions])
		say(w, "</NoncurrentVersionExpiration></Rule></LifecycleConfiguration>")
	case q.Has("lifecycle"):
		b.refuse(w, refusal{status: 404, s3: "NoSuchLifecycleConfiguration"})
	case isListing && b.kind == directoryS3 && (q.Has("start-after") || !strings.HasSuffix("/"+q.Get("prefix"), "/")):
		b.refuse(w, invalidRequest)
	case isListing && q.Has("uploads"):
		b.listUploads(w, q)
	case isListing:
		b.listS3(w, q)
	case q.Has("delete"):
		b.deleteMany(w, r, body)
	case q.Has("uploads"):
		b.begun++
		b.uploads[fmt.Sprint("u", b.begun)] = &upload{key, map[string]string{}}
		say(w, "<InitiateMultipartUploadResult><UploadId>u%d</UploadId></InitiateMultipartUploadResult>", b.begun)
	case q.Has("uploadId"):
		b.continueUpload(w, r, body)
	case r.Method == http.MethodPut && r.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id") != b.kmsKey:
		b.refuse(w, accessDenied)
	case r.Method == http.MethodPut:
		b.create(w, key, body, r.Header.Get("If-None-Match") == "*")
	case r.Method == http.MethodDelete && !exists && b.has[missesDeleted]:
		b.refuse(w, noSuchKey)
	case r.Method == http.MethodDelete:
		delete(b.objects, key)
		b.confirmRemoval(w)
	default:
		b.read(w, key, r.Header.Get("Range"))
	}
}

// element returns one that a quirk may leave out.
func (b *bucket) element(name, value string) string {
	if b.has[omitsZeros] && (value == "0" || value == "false") {
		return ""
	}
	return "<" + name + ">" + value + "</" + name + ">"
}

func (b *bucket) listS3(w http.ResponseWriter, q url.Values) {
	keys, folders, next := b.list(query{q.Get("prefix"), q.Get("delimiter"), q.Get("continuation-token"), q.Get("max-keys"), q.Get("start-after") + "\x00"})
	say(w, "<ListBucketResult><Name>bucket</Name>%s", b.element("IsTruncated", strconv.FormatBool(next != "")))
	if next != "" && !b.injects(noToken) {
		say(w, "<NextContinuationToken>%s</NextContinuationToken>", next)
	}
	for _, key := range keys {
		say(w, "<Contents><Key>%s</Key>%s</Contents>", html.EscapeString(key), b.element("Size", strconv.Itoa(len(b.objects[key]))))
	}
	for _, folder := range folders {
		say(w, "<CommonPrefixes><Prefix>%s</Prefix></CommonPrefixes>", html.EscapeString(folder))
	}
	say(w, "</ListBucketResult>")
}

func (b *bucket) listUploads(w http.ResponseWriter, q url.Values) {
	ids := slices.DeleteFunc(slices.Sorted(maps.Keys(b.uploads)), func(id string) bool { return !strings.HasPrefix(b.uploads[id].key, q.Get("prefix")) })
	if len(ids) == 0 && b.has[missesUploads] {
		b.refuse(w, noSuchUpload)
		return
	}
	slices.SortStableFunc(ids, func(x, y string) int { return strings.Compare(b.uploads[x].key, b.uploads[y].key) })
	if b.kind == directoryS3 {
		slices.Reverse(ids)
	}
	switch after := q.Get("key-marker"); {
	case b.kind == directoryS3: // Its only marker is opaque.
		ids = ids[slices.Index(ids, after)+1:]
	case q.Get("upload-id-marker") == "":
		ids = slices.DeleteFunc(ids, func(id string) bool { return b.uploads[id].key <= after })
	default:
		ids = ids[slices.Index(ids, q.Get("upload-id-marker"))+1:]
	}
	more := b.has[shortPages] && len(ids) > 1
	say(w, "<ListMultipartUploadsResult><Bucket>bucket</Bucket>%s", b.element("IsTruncated", strconv.FormatBool(more)))
	if more {
		ids = ids[:1]
	}
	switch {
	case !more || b.injects(noToken):
	case b.kind == directoryS3:
		say(w, "<NextKeyMarker>%s</NextKeyMarker>", ids[0])
	default:
		say(w, "<NextKeyMarker>%s</NextKeyMarker><NextUploadIdMarker>%s</NextUploadIdMarker>", html.EscapeString(b.uploads[ids[0]].key), ids[0])
	}
	for _, id := range ids {
		say(w, "<Upload><Key>%s</Key><UploadId>%s</UploadId></Upload>", html.EscapeString(b.uploads[id].key), id)
	}
	say(w, "</ListMultipartUploadsResult>")
}

func (b *bucket) deleteMany(w http.ResponseWriter, r *http.Request, body string) {
	var asked struct {
		Keys []string `xml:"Object>Key"`
	}
	lacksMD5 := b.has[demandsMD5] && b.kind == plainS3 && r.Header.Get("Content-Md5") == ""
	if xml.Unmarshal([]byte(body), &asked) != nil || lacksMD5 {
		b.refuse(w, invalidRequest)
		return
	}
	if b.has[noMultiDelete] {
		b.refuse(w, notImplemented)
		return
	}
	say(w, "<DeleteResult>")
	for i, key := range asked.Keys {
		const failure = "<Error><Key>%s</Key><Code>%s</Code></Error>"
		switch _, exists := b.objects[key]; {
		case i == 0 && b.injects(keyLeftOut):
		case i == 0 && b.injects(keyFails):
			say(w, failure, html.EscapeString(key), internalError.s3)
		case !exists && b.has[missesDeleted]:
			say(w, failure, html.EscapeString(key), noSuchKey.s3)
		default:
			delete(b.objects, key)
			say(w, "<Deleted><Key>%s</Key></Deleted>", html.EscapeString(key))
		}
	}
	say(w, "</DeleteResult>")
}

// continueUpload takes a part, an abort or a complete.
func (b *bucket) continueUpload(w http.ResponseWriter, r *http.Request, body string) {
	id := r.URL.Query().Get("uploadId")
	u := b.uploads[id]
	if u == nil {
		b.refuse(w, noSuchUpload)
		return
	}
	var asked struct {
		Tags []string `xml:"Part>ETag"`
	}
	switch _, exists := b.objects[u.key]; {
	case r.Header.Get("X-Amz-Copy-Source") != "": // Its range is all of the source.
		source, _ := url.PathUnescape(r.Header.Get("X-Amz-Copy-Source"))
		tag := "part" + r.URL.Query().Get("partNumber")
		u.parts[tag] = b.objects[strings.TrimPrefix(source, "bucket/")]
		say(w, "<CopyPartResult><ETag>%s</ETag></CopyPartResult>", tag)
	case r.Method == http.MethodPut:
		tag := "part" + r.URL.Query().Get("partNumber")
		u.parts[tag] = body
		w.Header().Set("Etag", tag)
	case r.Method == http.MethodDelete:
		delete(b.uploads, id)
		b.confirmRemoval(w)
	case xml.Unmarshal([]byte(body), &asked) != nil:
		b.refuse(w, invalidRequest)
	case exists && r.Header.Get("If-None-Match") == "*":
		b.refuse(w, keyExists)
	case b.injects(keyFails):
		say(w, "<Error><Code>%s</Code></Error>", internalError.s3)
	default:
		b.objects[u.key] = ""
		for _, tag := range asked.Tags {
			b.objects[u.key] += u.parts[tag]
		}
		delete(b.uploads, id)
		say(w, "<CompleteMultipartUploadResult><Key>%s</Key>", html.EscapeString(u.key))
		if !b.has[completesUntagged] {
			say(w, "<ETag>whole</ETag>")
		}
		say(w, "</CompleteMultipartUploadResult>")
	}
}

func (b *bucket) serveGoogle(w http.ResponseWriter, r *http.Request, body string) {
	_, key, _ := strings.Cut(r.URL.Path, "/b/bucket/o/")
	q := r.URL.Query()
	describe := func(key string) map[string]string {
		if b.has[omitsZeros] && b.objects[key] == "" {
			return map[string]string{"name": key}
		}
		return map[string]string{"name": key, "size": strconv.Itoa(len(b.objects[key]))}
	}
	answer := json.NewEncoder(w) // It cannot fail.
	switch _, exists := b.objects[key]; {
	case strings.HasSuffix(r.URL.Path, "/b/bucket") && b.expires:
		say(w, `{"kind": "storage#bucket", "storageClass": "STANDARD", "lifecycle": {"rule": [{"action": {"type": "Delete"}}]}}`)
	case strings.HasSuffix(r.URL.Path, "/b/bucket"):
		say(w, `{"kind": "storage#bucket", "storageClass": "STANDARD"}`)
	case r.Method == http.MethodPost:
		if key, text := splitUpload(r, body); b.create(w, key, text, q.Get("ifGenerationMatch") == "0") {
			_ = answer.Encode(describe(key))
		}
	case key == "":
		keys, folders, next := b.list(query{q.Get("prefix"), q.Get("delimiter"), q.Get("pageToken"), q.Get("maxResults"), q.Get("startOffset")})
		var items []map[string]string
		for _, key := range keys {
			items = append(items, describe(key))
		}
		_ = answer.Encode(map[string]any{"kind": "storage#objects", "items": items, "prefixes": folders, "nextPageToken": next})
	case !exists && q.Get("alt") == "media": // A download's error has no code.
		w.WriteHeader(http.StatusNotFound)
	case !exists:
		b.refuse(w, noSuchKey)
	case r.Method == http.MethodDelete:
		delete(b.objects, key)
		b.confirmRemoval(w)
	case q.Get("alt") == "media":
		b.read(w, key, r.Header.Get("Range"))
	default:
		_ = answer.Encode(describe(key))
	}
}

// splitUpload returns what Google would store. Whatever is malformed shows as a wrong object.
func splitUpload(r *http.Request, body string) (key, text string) {
	_, parameters, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	parts := multipart.NewReader(strings.NewReader(body), parameters["boundary"])
	var read [2][]byte
	for i := range read {
		if part, err := parts.NextPart(); err == nil {
			read[i], _ = io.ReadAll(part)
		}
	}
	var metadata struct{ Name string }
	_ = json.Unmarshal(read[0], &metadata)
	return metadata.Name, string(read[1])
}

func (b *bucket) serveAzure(w http.ResponseWriter, r *http.Request, body string) {
	key, q := strings.TrimPrefix(r.URL.Path, "/bucket/"), r.URL.Query()
	switch _, exists := b.objects[key]; {
	case q.Get("comp") == "properties":
		w.Header().Set("X-Ms-Is-Hns-Enabled", strconv.FormatBool(b.expires))
		w.Header().Set("X-Ms-Account-Kind", "StorageV2")
	case q.Get("comp") == "list":
		b.listAzure(w, q)
	case r.Method == http.MethodPut:
		if b.create(w, key, body, r.Header.Get("If-None-Match") == "*") {
			w.WriteHeader(http.StatusCreated)
		}
	case r.Method == http.MethodDelete && exists:
		delete(b.objects, key)
		w.WriteHeader(http.StatusAccepted)
	default:
		b.read(w, key, r.Header.Get("X-Ms-Range"))
	}
}

// listAzure has the first key in its markers, since later requests do not repeat that.
func (b *bucket) listAzure(w http.ResponseWriter, q url.Values) {
	token, from, resumes := strings.Cut(q.Get("marker"), " ")
	if !resumes {
		from = q.Get("startFrom")
	}
	keys, folders, next := b.list(query{q.Get("prefix"), q.Get("delimiter"), token, q.Get("maxresults"), from})
	say(w, "<EnumerationResults><Blobs>")
	for _, key := range keys {
		say(w, "<Blob><Name>%s</Name><Properties><Content-Length>%d</Content-Length></Properties></Blob>", html.EscapeString(key), len(b.objects[key]))
	}
	for _, folder := range folders {
		say(w, "<BlobPrefix><Name>%s</Name></BlobPrefix>", html.EscapeString(folder))
	}
	say(w, "</Blobs>")
	if next != "" {
		next += " " + from
	}
	say(w, "<NextMarker>%s</NextMarker></EnumerationResults>", html.EscapeString(next))
}
