package seeds

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing/iotest"
)

// kind is the protocol of a store.
type kind string

const (
	plainS3     kind = "S3"
	directoryS3 kind = "S3 directory bucket"
	googleCloud kind = "Google"
	azureBlobs  kind = "Azure"
)

// quirk is an odd but legal habit of a store. It must not change any reply.
type quirk string

const (
	ignoresRanges     quirk = "ignores ranges"
	emptyRangeAtEnd   quirk = "answers with an empty range at the end of an object"
	refusesLongSuffix quirk = "refuses a suffix that is longer than the object"
	shortPages        quirk = "ends a page after one key"
	emptyPages        quirk = "sends an empty page before each other"
	promisesMore      quirk = "says that a full last page has a successor"
	ignoresStart      quirk = "lists from the beginning of the prefix"
	noMultiDelete     quirk = "has no multi-delete"
	demandsMD5        quirk = "demands the MD5 of a multi-delete"
	missesDeleted     quirk = "says that a key to delete is missing"
	missesUploads     quirk = "says that there is no such upload, for a listing of none"
	completesUntagged quirk = "completes an upload without a tag"
	conflicts         quirk = "answers a create with 409 at first"
	limitsKeys        quirk = "answers a create with 429 at first"
	putsUntagged      quirk = "answers a PUT without an ETag"
	deletesWith200    quirk = "answers a delete or an abort with 200"
	omitsZeros        quirk = "leaves out a size of 0, and an IsTruncated that is false"
)

var quirks = []quirk{ignoresRanges, emptyRangeAtEnd, refusesLongSuffix, shortPages, emptyPages, promisesMore, ignoresStart,
	noMultiDelete, demandsMD5, missesDeleted, missesUploads, completesUntagged, conflicts, limitsKeys, putsUntagged, deletesWith200, omitsZeros}

// fault spoils a request or its answer. It may make a reply Unknown, and the last two Refused.
type fault string

const (
	lostRequest  fault = "lost request"
	lostAnswer   fault = "lost answer"
	failsAfter   fault = "a temporary error after the effect"
	failsBefore  fault = "a temporary error"
	unheardOf    fault = "a write lands, and gets a code that Nova does not know"
	busy         fault = "503"
	proxyMisses  fault = "a proxy's 404"
	bodyBreaks   fault = "the body breaks off"
	fewerBytes   fault = "the range is shorter"
	otherBytes   fault = "the range begins later"
	noTotal      fault = "the range has no total"
	noToken      fault = "a listing is cut off without a token"
	keyFails     fault = "a key, or a complete, fails within a 200"
	keyLeftOut   fault = "a multi-delete leaves a key out"
	denied       fault = "403"
	bucketIsGone fault = "the bucket is missing"
)

var faults = []fault{lostRequest, lostAnswer, failsAfter, failsBefore, unheardOf, busy, proxyMisses, bodyBreaks, fewerBytes, otherBytes, noTotal, noToken,
	keyFails, keyLeftOut, denied, bucketIsGone}

// bucket is a store in maps, and the transport to it. Its keys are complete.
type bucket struct {
	kind  kind
	has   map[quirk]bool
	trace func(request string)
	count func(event string)

	mu      sync.Mutex
	objects map[string]string
	uploads map[string]*upload // by id
	begun   int                // uploads

	expires, expiresVersions bool // lifecycle rules delete all objects, and noncurrent versions; Azure has a hierarchical namespace instead
	versioned, hidesRules    bool
	kmsKey                   string // that each PUT must name

	fault         fault   // of the present operation; or ""
	failure       refusal // of failsBefore and failsAfter
	partial       partial // of partialFaults
	skip, hits    int     // requests that the fault spares first, and then hits
	present       fault   // of the present request
	spoiled       bool    // the fault has hit a request
	refusedCreate bool    // the last one, by a quirk
	sentETag      bool    // the answer to a PUT has arrived with one
}

type upload struct {
	key   string
	parts map[string]string // by tag
}

var errBroken = errors.New("the connection has broken")

func (b *bucket) RoundTrip(r *http.Request) (*http.Response, error) {
	var body []byte
	if r.Body != nil {
		var err error
		body, err = io.ReadAll(r.Body)
		if err = errors.Join(err, r.Body.Close()); err != nil {
			return nil, err
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.trace(r.Method + " " + r.URL.Path)
	b.present = ""
	b.skip--
	if b.skip < 0 && b.hits > 0 {
		b.present, b.hits = b.fault, b.hits-1
	}
	w, canBeBlank, spoiledBefore := httptest.NewRecorder(), b.canBeBlank(r, body), b.spoiled
	b.spoiled = false
	defer func() {
		if b.spoiled {
			b.count(event(b.kind, b.operationOf(r), b.present))
		}
		b.spoiled = b.spoiled || spoiledBefore
	}()
	switch {
	case canBeBlank && b.injects(blank):
		say(w, "%s", b.partial.body)
	case b.injects(lostRequest):
		return nil, errBroken
	case b.injects(busy):
		w.WriteHeader(http.StatusServiceUnavailable)
	case b.injects(failsBefore):
		b.refuse(w, b.failure)
	case b.injects(proxyMisses):
		w.WriteHeader(http.StatusNotFound)
	case b.injects(denied):
		b.refuse(w, accessDenied)
	case b.injects(bucketIsGone):
		b.refuse(w, noSuchBucket)
	default:
		map[kind]handler{plainS3: b.serveS3, directoryS3: b.serveS3, googleCloud: b.serveGoogle, azureBlobs: b.serveAzure}[b.kind](w, r, string(body))
	}
	if b.injects(lostAnswer) {
		return nil, errBroken
	}
	if b.injects(failsAfter) {
		w = httptest.NewRecorder()
		b.refuse(w, b.failure)
	}
	if writes := r.Method != http.MethodGet && r.Method != http.MethodHead; writes && b.isS3() && b.injects(unheardOf) {
		w = httptest.NewRecorder()
		b.refuse(w, refusal{status: 400, s3: "UpstreamGone"})
	}
	if canBeBlank && b.injects(blankAfter) {
		w = httptest.NewRecorder()
		say(w, "%s", b.partial.body)
	}
	return b.deliver(w, r), nil
}

// deliver returns the answer as it arrives.
func (b *bucket) deliver(w *httptest.ResponseRecorder, r *http.Request) *http.Response {
	answer, text := w.Result(), w.Body.String()
	answer.Request, answer.ContentLength = r, int64(len(text))
	answer.Header.Set("Content-Length", strconv.Itoa(len(text)))
	if r.Method == http.MethodHead {
		answer.Body, text = http.NoBody, ""
	}
	if text != "" && b.injects(bodyBreaks) {
		answer.Body = io.NopCloser(io.MultiReader(strings.NewReader(text[:len(text)/2]), iotest.ErrReader(io.ErrUnexpectedEOF)))
	}
	if answer.StatusCode < http.StatusMultipleChoices {
		b.makePartial(answer, text)
	}
	b.sentETag = b.sentETag || (b.operationOf(r) == "PUT" && answer.Header.Get("Etag") != "")
	return answer
}

type handler func(w http.ResponseWriter, r *http.Request, body string)

// injects reports whether the present request has a fault.
func (b *bucket) injects(f fault) bool {
	b.spoiled = b.spoiled || b.present == f
	return b.present == f
}

// refusal has the status and the codes of S3, Google and Azure.
type refusal struct {
	status            int
	s3, google, azure string
	message           string
}

var (
	noSuchKey     = refusal{404, "NoSuchKey", "notFound", "BlobNotFound", "No such object"}
	noSuchBucket  = refusal{404, "NoSuchBucket", "notFound", "ContainerNotFound", "The specified bucket does not exist."}
	keyExists     = refusal{412, "PreconditionFailed", "conditionNotMet", "ConditionNotMet", "A pre-condition did not hold."}
	invalidRange  = refusal{416, "InvalidRange", "requestedRangeNotSatisfiable", "InvalidRange", ""}
	accessDenied  = refusal{403, "AccessDenied", "forbidden", "AuthorizationFailure", ""}
	internalError = refusal{500, "InternalError", "backendError", "InternalError", ""}
	tooManyWrites = refusal{429, "TooManyRequests", "rateLimitExceeded", "ServerBusy", ""}

	noSuchUpload   = refusal{status: 404, s3: "NoSuchUpload"}
	conflict       = refusal{status: 409, s3: "ConditionalRequestConflict"}
	invalidRequest = refusal{status: 400, s3: "InvalidRequest"}
	notImplemented = refusal{status: 501, s3: "NotImplemented"}
)

// failures are the answers of a store that has failed, or has given a request up.
var failures = []refusal{
	internalError,
	{408, "RequestCanceled", "requestTimeout", "RequestCanceled", ""},
	{499, "ClientClosedRequest", "clientClosedRequest", "ClientClosedRequest", ""},
	{504, "NoSuchKey", "notFound", "BlobNotFound", ""},
	{status: 400, s3: "ClientDisconnect"},
	{status: 400, s3: "IncompleteBody"},
}

func (b *bucket) isS3() bool { return b.kind == plainS3 || b.kind == directoryS3 }

func (b *bucket) refuse(w http.ResponseWriter, why refusal) {
	if b.kind == azureBlobs {
		w.Header().Set("X-Ms-Error-Code", why.azure)
	}
	w.WriteHeader(why.status)
	if b.kind == googleCloud {
		say(w, `{"error": {"message": %q, "errors": [{"reason": %q}]}}`, why.message, why.google)
	} else if b.isS3() {
		say(w, "<Error><Code>%s</Code></Error>", why.s3)
	}
}

// say writes to a recorder, which cannot fail.
func say(w io.Writer, format string, args ...any) { _, _ = fmt.Fprintf(w, format, args...) }

// create reports whether it has written the object. Otherwise it has answered.
func (b *bucket) create(w http.ResponseWriter, key, text string, conditional bool) bool {
	mayRefuse := !b.refusedCreate
	b.refusedCreate = false
	switch _, exists := b.objects[key]; {
	case mayRefuse && b.has[conflicts] && b.isS3():
		b.refusedCreate = true
		b.refuse(w, conflict)
	case mayRefuse && b.has[limitsKeys]:
		b.refusedCreate = true
		b.refuse(w, tooManyWrites)
	case exists && conditional:
		b.refuse(w, keyExists)
	default:
		b.objects[key] = text
		if !b.has[putsUntagged] {
			w.Header().Set("Etag", "tag")
		}
		return true
	}
	return false
}

// confirmRemoval answers a delete or an abort.
func (b *bucket) confirmRemoval(w http.ResponseWriter) {
	if !b.has[deletesWith200] {
		w.WriteHeader(http.StatusNoContent)
	}
}

// read answers a GET or a HEAD.
func (b *bucket) read(w http.ResponseWriter, key, span string) {
	text, exists := b.objects[key]
	if !exists {
		b.refuse(w, noSuchKey)
		return
	}
	w.Header().Set("Last-Modified", "Sat, 01 Jan 2000 00:00:00 GMT")
	if span == "" || b.has[ignoresRanges] {
		say(w, "%s", text)
		return
	}
	first, last, _ := strings.Cut(strings.TrimPrefix(span, "bytes="), "-")
	from, _ := strconv.Atoi(first) // A suffix has none.
	n, _ := strconv.Atoi(last)
	end, total := min(n+1, len(text)), strconv.Itoa(len(text))
	if first == "" {
		from, end = max(len(text)-n, 0), len(text)
	}
	beyondEnd := from > len(text) || (from == len(text) && !b.has[emptyRangeAtEnd])
	if beyondEnd || (first == "" && n > len(text) && b.has[refusesLongSuffix]) {
		b.refuse(w, invalidRange)
		return
	}
	switch {
	case end-from > 1 && b.injects(fewerBytes):
		end--
	case end-from > 1 && b.injects(otherBytes):
		from, end = from+1, min(end+1, len(text))
	case b.injects(noTotal):
		total = "*"
	}
	w.Header().Set("Content-Range", fmt.Sprintf("bytes %d-%d/%s", from, end-1, total))
	w.WriteHeader(http.StatusPartialContent)
	say(w, "%s", text[from:end])
}

// query is a request for a page. Its token is the number of entries before the page, after a mark if the empty
// page before that has been sent.
type query struct {
	prefix, delimiter, token, most string
	from                           string // the first key that may be listed
}

// list returns a page of keys and folders, and the next token.
func (b *bucket) list(q query) (keys, folders []string, next string) {
	var entries []string
	for _, key := range slices.Sorted(maps.Keys(b.objects)) {
		rest, fits := strings.CutPrefix(key, q.prefix)
		if !fits || (key < q.from && !b.has[ignoresStart]) {
			continue
		}
		if folder, _, isBelow := strings.Cut(rest, "/"); isBelow && q.delimiter != "" {
			key = q.prefix + folder + "/"
		}
		entries = append(entries, key)
	}
	if entries = slices.Compact(entries); b.kind == directoryS3 {
		slices.Reverse(entries)
	}
	entries, next = b.page(entries, q.token, q.most)
	for _, entry := range entries {
		if strings.HasSuffix(entry, "/") {
			folders = append(folders, entry)
		} else {
			keys = append(keys, entry)
		}
	}
	return keys, folders, next
}

func (b *bucket) page(all []string, token, most string) (page []string, next string) {
	position, paused := strings.CutPrefix(token, "+")
	from, _ := strconv.Atoi(position) // The first page has none.
	size, unbounded := strconv.Atoi(most)
	if b.has[emptyPages] && !paused {
		return nil, fmt.Sprint("+", from)
	}
	if unbounded != nil {
		size = 1000
	}
	if b.has[shortPages] {
		size = 1
	}
	end := min(from+size, len(all))
	if end < len(all) || (end == from+size && b.has[promisesMore]) {
		next = strconv.Itoa(end)
	}
	return all[from:end], next
}
