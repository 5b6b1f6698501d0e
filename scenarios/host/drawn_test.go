package host

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"nova/prod/api"
	"nova/prod/s2"
)

// wholeAPI returns what ledger.noteDrawn must see. It is derived from the product, so it grows with it.
func wholeAPI(t *testing.T) []string {
	all := slices.DeleteFunc(api.Routes(), func(route string) bool { return strings.HasPrefix(route, "/") })
	var route string
	for _, text := range stringsOf(t, "api/route.go", `(?s)var honoured = .*?\n}`) {
		if strings.Contains(text, " /v1/") {
			route = text
		} else {
			all = append(all, route+" "+text)
		}
	}
	for _, name := range stringsOf(t, "api/route.go", `var listParameters = .*`) {
		all = append(all, "GET /v1/basins "+name, "GET /v1/streams "+name, "GET /v1/access-tokens "+name)
	}
	return slices.Concat(all,
		stringsOf(t, "api/headers.go", `var knownHeaders = .*`),
		[]string{s2.EncryptionKeyHeader, "Last-Event-Id", "Content-Encoding", "Accept-Encoding", readRoute + " If-Match"},
		fieldsOf("POST /v1/basins ", reflect.TypeFor[s2.CreateBasin]()),
		fieldsOf("PUT /v1/basins/{basin} ", reflect.TypeFor[s2.EnsureBasin]()),
		fieldsOf("PATCH /v1/basins/{basin} ", reflect.TypeFor[s2.BasinPatch]()),
		fieldsOf("POST /v1/streams ", reflect.TypeFor[s2.CreateStream]()),
		fieldsOf("PUT /v1/streams/{stream} ", reflect.TypeFor[s2.StreamConfig]()),
		fieldsOf("PATCH /v1/streams/{stream} ", reflect.TypeFor[s2.StreamPatch]()),
		fieldsOf(s2.StreamConfigHeader+" ", reflect.TypeFor[s2.StreamConfig]()),
		fieldsOf(issueRoute+" ", reflect.TypeFor[s2.TokenInfo]()),
		fieldsOf("batch ", reflect.TypeFor[s2.AppendInput]()),
		fieldsOf("record ", reflect.TypeFor[s2.AppendRecord]()))
}

// stringsOf returns the string literals in a declaration below prod.
func stringsOf(t *testing.T, file, declaration string) (literals []string) {
	text := regexp.MustCompile(declaration).Find(must(os.ReadFile("../../prod/" + file)))
	for _, match := range regexp.MustCompile(`"(.*?)"`).FindAllSubmatch(text, -1) {
		literals = append(literals, string(match[1]))
	}
	if literals == nil {
		t.Fatalf("prod/%s has no strings in %s", file, declaration)
	}
	return literals
}

// fieldsOf returns the paths of a type's values in JSON.
func fieldsOf(path string, of reflect.Type) (paths []string) {
	switch {
	case of.Kind() == reflect.Pointer:
		return fieldsOf(path, of.Elem())
	case strings.HasPrefix(of.Name(), "Change["):
		return fieldsOf(path, of.Field(1).Type)
	case of.Kind() != reflect.Struct || of.Name() == "Time" || of.Name() == "RetentionPolicy":
		return []string{strings.TrimSuffix(path, ".")}
	}
	for _, f := range reflect.VisibleFields(of) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name == "" {
			name = f.Name
		}
		if f.IsExported() && !f.Anonymous && name != "-" {
			paths = append(paths, fieldsOf(path+name+".", f.Type)...)
		}
	}
	return paths
}
