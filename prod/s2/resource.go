package s2

import (
	"cmp"
	"encoding/json"
	"net/url"
	"strconv"
	"time"
)

// CreateStream asks for a new stream.
type CreateStream struct {
	Stream string        `json:"stream"`
	Config *StreamConfig `json:"config"`
	// Cipher is Nova's own: AES256GCM or NoCipher, in place of the basin's. It lets the copy of a stream be
	// as the stream was, and needs the right to configure the basin.
	Cipher string `json:"nova_cipher,omitempty"`
}

// NoCipher is the CreateStream.Cipher of a plain stream.
const NoCipher = "none"

// Check says which value cannot be.
func (r CreateStream) Check() error {
	if r.Cipher != "" && r.Cipher != NoCipher && r.Cipher != AES256GCM {
		return Errorf(CodeInvalid, "nova_cipher is %q: give %s or %s", r.Cipher, AES256GCM, NoCipher)
	}
	if err := CheckStreamName(r.Stream); err != nil {
		return Errorf(CodeInvalid, "%v", err)
	}
	if r.Config != nil {
		return r.Config.Check()
	}
	return nil
}

// EnsureBasin asks for a basin of a configuration, whether it is there or not.
type EnsureBasin struct {
	Config   *BasinConfig `json:"config"`
	Location *string      `json:"location"` // nil: the default

	// RemovesCipher says that the request has null for stream_cipher. One that leaves the field out keeps the cipher.
	RemovesCipher bool `json:"-"`
}

// DecodeEnsureBasin decodes and checks the body of a basin's PUT, which may be empty.
func DecodeEnsureBasin(body []byte) (r EnsureBasin, err error) {
	if len(body) == 0 {
		return r, nil
	}
	if err := DecodeJSON(body, &r); err != nil {
		return r, err
	}
	var sent struct {
		Config BasinPatch `json:"config"`
	}
	err = decodeOne(body, &sent, JSONOptions)
	r.RemovesCipher = sent.Config.StreamCipher == Unset[string]()
	return r, jsonError(err)
}

// Apply returns the configuration that replaces an old one.
func (r EnsureBasin) Apply(old BasinConfig) BasinConfig {
	config := *cmp.Or(r.Config, &BasinConfig{})
	if config.StreamCipher == nil && !r.RemovesCipher {
		config.StreamCipher = old.StreamCipher
	}
	return config
}

// Check says which value cannot be, or is not there.
func (r EnsureBasin) Check() error {
	if r.Location != nil {
		if err := LocationName(*r.Location).Check(); err != nil {
			return err
		}
	}
	if r.Config != nil {
		return r.Config.Check()
	}
	return nil
}

// CreateBasin asks for a new basin.
type CreateBasin struct {
	Basin string `json:"basin"`
	EnsureBasin
}

// Check says which value cannot be, or is not there.
func (r CreateBasin) Check() error {
	if err := CheckBasinName(r.Basin); err != nil {
		return Errorf(CodeInvalid, "%v", err)
	}
	return r.EnsureBasin.Check()
}

// StreamInfo describes a stream.
type StreamInfo struct {
	Name      string     `json:"name"`
	CreatedAt time.Time  `json:"created_at"`
	DeletedAt *time.Time `json:"deleted_at"`
	Cipher    *string    `json:"cipher"` // nil: the stream is plain

	StoredBytes *int64 `json:"stored_bytes,omitempty"` // only in a list that asks for it

	Existed bool `json:"-"` // in the result of a create: an earlier request with the same token made it
}

// BasinInfo describes a basin.
type BasinInfo struct {
	Name      string     `json:"name"`
	Location  *string    `json:"location"`
	CreatedAt time.Time  `json:"created_at"`
	DeletedAt *time.Time `json:"deleted_at"` // since when it is being deleted

	Usage *BasinUsage `json:"usage,omitempty"` // only in a list that asks for it

	Existed bool `json:"-"` // in the result of a create: an earlier request with the same token made it
}

// MarshalJSON adds the field state, which S2 has deprecated and still sends for older clients.
func (b BasinInfo) MarshalJSON() ([]byte, error) {
	type fields BasinInfo
	state := "active"
	if b.DeletedAt != nil {
		state = "deleting"
	}
	return json.Marshal(struct {
		fields
		State string `json:"state"`
	}{fields(b), state})
}

// Page is one answer of a list.
type Page[T any] []T

// MarshalJSON writes [] for an empty page, where clients do not take null.
func (p Page[T]) MarshalJSON() ([]byte, error) {
	if p == nil {
		return []byte("[]"), nil
	}
	return json.Marshal([]T(p))
}

// StreamList answers a list of streams.
type StreamList struct {
	Streams Page[StreamInfo] `json:"streams"`
	HasMore bool             `json:"has_more"`
	Covers  Op               `json:"covers,omitempty"` // confirms StreamListOptions.Require, which other servers ignore
}

// BasinList answers a list of basins.
type BasinList struct {
	Basins  Page[BasinInfo] `json:"basins"`
	HasMore bool            `json:"has_more"`
}

// MaxPage is how many names a list answers at once.
const MaxPage = 1000

// List asks for names in the order of their bytes.
type List struct {
	Prefix     string
	StartAfter string // only names after this one, which need not have the prefix
	Limit      int    // 1 to MaxPage
}

// ParseList reads the query of a list.
func ParseList(query url.Values) (List, error) {
	q := queryReader{query: query}
	l := List{Limit: MaxPage}
	if prefix := q.text("prefix"); prefix != nil {
		l.Prefix = *prefix
	}
	if name := q.text("start_after"); name != nil {
		l.StartAfter = *name
	}
	if limit := q.number("limit", 64); limit != nil && *limit > 0 && *limit < MaxPage {
		l.Limit = int(*limit)
	}
	return l, q.err
}

// Query is the list as ParseList reads it.
func (l List) Query() url.Values {
	return url.Values{"prefix": {l.Prefix}, "start_after": {l.StartAfter}, "limit": {strconv.Itoa(l.Limit)}}
}
