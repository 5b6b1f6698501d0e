package seeds

import (
	"encoding/xml"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// These faults give a success that is not whole. No connection breaks, so only the answer itself shows it.
const (
	blank       fault = "a success without a result or an effect"
	blankAfter  fault = "a success without a result, after the effect"
	endsEarly   fault = "a success that is cut short"
	lacksAField fault = "a success that lacks a field"
)

var partialFaults = []fault{blank, endsEarly, lacksAField, blankAfter}

// blankBodies are what a store or a gateway sends if it fails after its status line.
var blankBodies = []string{"", xml.Header, " \n", "{}", "<html><body>We will be back soon.</body></html>"}

// partial has the details of such a fault.
type partial struct {
	body      string // of a blank answer
	hasLength bool   // so has a blank answer
	place     int    // chooses where a body ends, or the field that it lacks
}

// operations names the requests of each provider. It is true for those whose success has a body.
var operations = map[kind]map[string]bool{
	plainS3: {"GET": true, "ranged GET": true, "HEAD": false, "PUT": false, "DELETE": false, "list": true, "batch delete": true,
		"begin upload": true, "part": false, "copy": true, "complete": true, "abort": false, "list uploads": true, "versioning": true, "lifecycle": true},
	googleCloud: {"GET": true, "ranged GET": true, "describe": true, "POST": true, "DELETE": false, "list": true, "settings": true},
	azureBlobs:  {"GET": true, "ranged GET": true, "HEAD": false, "PUT": false, "DELETE": false, "list": true, "settings": false},
}

func event(k kind, operation string, f fault) string {
	if k == directoryS3 {
		k = plainS3
	}
	return string(k) + ", " + operation + ": " + string(f)
}

// partialEvents are the faults that must hit each operation. The success of a delete or an abort has no field.
func partialEvents() (all []string) {
	for k, of := range operations {
		for operation, hasBody := range of {
			all = append(all, event(k, operation, blank))
			if hasBody {
				all = append(all, event(k, operation, endsEarly))
			}
			if operation != "DELETE" && operation != "abort" {
				all = append(all, event(k, operation, lacksAField))
			}
		}
	}
	return all
}

func (b *bucket) operationOf(r *http.Request) string {
	q, reads := r.URL.Query(), r.Method == http.MethodGet
	switch {
	case q.Has("versioning"):
		return "versioning"
	case q.Has("lifecycle"):
		return "lifecycle"
	case q.Get("comp") == "properties", strings.HasSuffix(r.URL.Path, "/b/bucket"):
		return "settings"
	case q.Has("uploads") && reads:
		return "list uploads"
	case q.Has("uploads"):
		return "begin upload"
	case r.Header.Get("X-Amz-Copy-Source") != "":
		return "copy"
	case q.Has("uploadId"):
		return map[string]string{http.MethodPut: "part", http.MethodPost: "complete", http.MethodDelete: "abort"}[r.Method]
	case q.Has("delete"):
		return "batch delete"
	case q.Has("list-type"), q.Has("prefix"), q.Has("comp"):
		return "list"
	case r.Header.Get("Range")+r.Header.Get("X-Ms-Range") != "":
		return "ranged GET"
	case b.kind == googleCloud && reads && !q.Has("alt"):
		return "describe"
	}
	return r.Method
}

// canBeBlank spares one PUT, whose blank answer nothing can tell from a success: the store has not yet sent an ETag
// for a PUT, and has an object of the same size under the key.
func (b *bucket) canBeBlank(r *http.Request, body []byte) bool {
	text, exists := b.objects[strings.TrimPrefix(r.URL.Path, "/bucket/")]
	isAmbiguous := b.isS3() && b.operationOf(r) == "PUT" && !b.sentETag && exists && len(text) == len(body)
	return !isAmbiguous
}

var (
	field = regexp.MustCompile(`<([\w-]+)>[^<]*</[\w-]+>|"(\w+)": ?"`)
	// An answer without one of these is whole, and means something else.
	optionalField = regexp.MustCompile(`^<(Noncurrent)?Days>|^"nextPageToken"`)
)

// makePartial may cut a success short, or take a field from its headers or its document.
func (b *bucket) makePartial(answer *http.Response, text string) {
	operation := b.operationOf(answer.Request)
	var fields [][]int
	if !strings.HasSuffix(operation, "GET") {
		fields = slices.DeleteFunc(field.FindAllStringIndex(text, -1), func(at []int) bool {
			return optionalField.MatchString(text[at[0]:at[1]]) || operation == "versioning"
		})
	}
	headers := slices.DeleteFunc(slices.Sorted(maps.Keys(answer.Header)), func(name string) bool { return name == "Content-Type" })
	switch {
	case (b.present == blank || b.present == blankAfter) && b.spoiled && !b.partial.hasLength:
		dropHeader(answer, "Content-Length")
	case text != "" && b.injects(endsEarly):
		dropHeader(answer, "Content-Length")
		answer.Body = io.NopCloser(strings.NewReader(text[:b.partial.place%len(text)]))
	case len(fields)+len(headers) > 0 && b.injects(lacksAField):
		if i := b.partial.place % (len(fields) + len(headers)); i < len(fields) {
			dropHeader(answer, "Content-Length")
			answer.Body = io.NopCloser(strings.NewReader(withoutField(text, fields[i][0], fields[i][1])))
		} else {
			dropHeader(answer, headers[i-len(fields)])
		}
	}
}

func dropHeader(answer *http.Response, name string) {
	answer.Header.Del(name)
	if name == "Content-Length" {
		answer.ContentLength = -1
	}
}

// withoutField removes an element of XML. It renames a field of JSON, which keeps the commas right.
func withoutField(text string, from, to int) string {
	if text[from] == '"' {
		return text[:from] + `"other": "` + text[to:]
	}
	return text[:from] + text[to:]
}
