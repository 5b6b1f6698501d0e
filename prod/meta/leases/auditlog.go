package leases

import (
	"compress/flate"
	"encoding/json"
	"io"
	"strings"

	"nova/core"
)

// AuditLogLife is how long a page of the audit log outlasts the auditor that has written it.
const AuditLogLife = 48 * core.Ms(3_600_000)

// mostPage bounds what is read of a page.
const mostPage = 16 << 20

// DecodePage reads a page of the audit log, which is compressed JSON.
func DecodePage[T any](val string) (v T, err error) {
	text, err := io.ReadAll(io.LimitReader(flate.NewReader(strings.NewReader(val)), mostPage))
	if err == nil {
		err = json.Unmarshal(text, &v)
	}
	return v, err
}

type dated struct {
	At core.Ms `json:"at_ms"`
}

// lastWritten returns when an auditor last wrote a page: the first has one entry, and the others a list. It returns
// false for the rows of the roster and of usage, which have the same kind of key and are not compressed.
func lastWritten(page int, val string) (core.Ms, bool) {
	if page == 0 {
		entry, err := DecodePage[dated](val)
		return entry.At, err == nil
	}
	entries, err := DecodePage[[]dated](val)
	if err != nil || len(entries) == 0 {
		return 0, false
	}
	return entries[len(entries)-1].At, true
}
