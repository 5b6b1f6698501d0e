package host

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"reflect"
	"strings"

	"nova/prod/s2"
)

const (
	appendRoute = "POST /v1/streams/{stream}/records"
	readRoute   = "GET /v1/streams/{stream}/records"
	tailRoute   = readRoute + "/tail"
	issueRoute  = "POST /v1/access-tokens"
)

// routeNeeds has the operations that a token must allow for each route (docs/reference/codes.md).
var routeNeeds = map[string]string{
	"GET /v1/basins": "list-basins", "POST /v1/basins": "create-basin",
	"GET /v1/basins/{basin}": "get-basin-config", "PUT /v1/basins/{basin}": "create-basin reconfigure-basin",
	"PATCH /v1/basins/{basin}": "reconfigure-basin", "DELETE /v1/basins/{basin}": "delete-basin",

	"GET /v1/streams": "list-streams", "POST /v1/streams": "create-stream",
	"GET /v1/streams/{stream}": "get-stream-config", "PUT /v1/streams/{stream}": "create-stream reconfigure-stream",
	"PATCH /v1/streams/{stream}": "reconfigure-stream", "DELETE /v1/streams/{stream}": "delete-stream",
	appendRoute: "append", readRoute: "read", tailRoute: "check-tail",

	"GET /v1/access-tokens": "list-access-tokens", issueRoute: "issue-access-token", "DELETE /v1/access-tokens/{id}": "revoke-access-token",
	"GET /v1/locations": "list-locations", "GET /v1/locations/default": "get-default-location", "PUT /v1/locations/default": "set-default-location",
}

// target is what a request is about. Names that do not apply are empty.
type target struct{ basin, name, tokenID string }

// meaning is a request as the judges understand it.
type meaning struct {
	target
	route  string
	fields settings // of a JSON body
	denied bool     // by the sender's token
}

func (c credential) meaningOf(q request) (m meaning) {
	address, _ := url.Parse(q.path) // Users send valid ones.
	parts := strings.Split(address.EscapedPath(), "/")
	m.fields = parseSettings([]byte(q.text))
	field := func(name string) (text string) {
		_ = json.Unmarshal([]byte(m.fields[name]), &text) // It may be absent.
		return text
	}
	named := func(wildcard string) string {
		if len(parts) == 2 {
			return field(wildcard)
		}
		name, _ := url.PathUnescape(parts[2])
		parts[2] = "{" + wildcard + "}"
		return name
	}
	switch parts[1] {
	case "basins":
		m.basin = named("basin")
	case "access-tokens":
		m.tokenID = named("id")
	case "streams":
		if m.basin, m.name = cmp.Or(q.basin, basin), named("stream"); m.name != "" {
			m.name = c.autoPrefix() + m.name
		}
	}
	m.route = q.method + " /v1" + strings.Join(parts, "/")
	m.denied = m.route == issueRoute && !c.mayDelegate(q.text)
	for op := range strings.FieldsSeq(routeNeeds[m.route]) {
		m.denied = m.denied || !c.may(op, m.target)
	}
	if m.route == appendRoute && (c.may("trim", m.target) || c.may("fence", m.target)) {
		m.denied = false // See forbids.
	}
	return m
}

// noteDrawn notes the route, parameters, headers and fields of a request that has succeeded.
func (l *ledger) noteDrawn(m meaning, sent *http.Request) {
	l.drawn[m.route] = true
	for name := range sent.URL.Query() {
		l.drawn[m.route+" "+name] = true
	}
	for name := range sent.Header {
		l.drawn[name], l.drawn[m.route+" "+name] = true, true
	}
	for path, value := range m.fields {
		if value != "null" {
			l.drawn[m.route+" "+path] = true
		}
	}
	for path := range parseSettings([]byte(sent.Header.Get(s2.StreamConfigHeader))) {
		l.drawn[s2.StreamConfigHeader+" "+path] = true
	}
}

// noteFields notes the fields of a struct that are set.
func (l *ledger) noteFields(prefix string, v reflect.Value) {
	for _, f := range reflect.VisibleFields(v.Type()) {
		if !v.FieldByIndex(f.Index).IsZero() {
			l.drawn[prefix+f.Name] = true
		}
	}
}
