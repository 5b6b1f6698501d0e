package s2

import (
	"encoding/json"
	jsonv2 "encoding/json/v2"
)

// Change is a field of a patch. A field that is left out changes nothing. Null takes
// the value back to the default.
type Change[T any] struct {
	Sent  bool
	Value *T // nil: null
}

// To is the change to a value.
func To[T any](value T) Change[T] { return Change[T]{Sent: true, Value: &value} }

// Unset is the change back to the default.
func Unset[T any]() Change[T] { return Change[T]{Sent: true} }

// MarshalJSON writes the value or null. A struct leaves out what is not sent by the
// tag omitzero.
func (c Change[T]) MarshalJSON() ([]byte, error) { return json.Marshal(c.Value) }

// UnmarshalJSON is called only for a field that is there.
func (c *Change[T]) UnmarshalJSON(b []byte) error {
	*c = Change[T]{Sent: true}
	return jsonv2.Unmarshal(b, &c.Value, JSONOptions)
}

// apply sets what the change says.
func (c Change[T]) apply(value **T) {
	if c.Sent {
		*value = c.Value
	}
}

// applyInner sets what the inner changes say, each by itself.
func applyInner[P, T any](c Change[P], value **T, apply func(P, T) T) {
	switch {
	case !c.Sent:
	case c.Value == nil:
		*value = nil
	default:
		var old T
		if *value != nil {
			old = **value
		}
		*value = new(apply(*c.Value, old))
	}
}

// StreamPatch changes a stream's configuration.
type StreamPatch struct {
	StorageClass    Change[StorageClass]       `json:"storage_class,omitzero"`
	RetentionPolicy Change[RetentionPolicy]    `json:"retention_policy,omitzero"`
	Timestamping    Change[TimestampingPatch]  `json:"timestamping,omitzero"`
	DeleteOnEmpty   Change[DeleteOnEmptyPatch] `json:"delete_on_empty,omitzero"`
}

// TimestampingPatch changes how records get their timestamps.
type TimestampingPatch struct {
	Mode     Change[TimestampingMode] `json:"mode,omitzero"`
	Uncapped Change[bool]             `json:"uncapped,omitzero"`
}

// DeleteOnEmptyPatch changes when a stream without records is deleted.
type DeleteOnEmptyPatch struct {
	MinAgeSecs Change[uint64] `json:"min_age_secs,omitzero"`
}

// Apply returns the configuration as the patch changes it. What the patch takes back
// to the default is not set in it: put the result over the basin's configuration.
func (p StreamPatch) Apply(c StreamConfig) StreamConfig {
	p.StorageClass.apply(&c.StorageClass)
	p.RetentionPolicy.apply(&c.RetentionPolicy)
	applyInner(p.Timestamping, &c.Timestamping, func(p TimestampingPatch, t Timestamping) Timestamping {
		p.Mode.apply(&t.Mode)
		p.Uncapped.apply(&t.Uncapped)
		return t
	})
	if d := p.DeleteOnEmpty; d.Sent && (d.Value == nil || d.Value.MinAgeSecs.Sent) {
		c.DeleteOnEmpty = nil
		if d.Value != nil && d.Value.MinAgeSecs.Value != nil {
			c.DeleteOnEmpty = &DeleteOnEmpty{MinAgeSecs: *d.Value.MinAgeSecs.Value}
		}
	}
	return c
}

// Check says which value cannot be.
func (p StreamPatch) Check() error {
	return p.Apply(StreamConfig{}).Check()
}

// BasinPatch changes a basin's configuration.
type BasinPatch struct {
	DefaultStreamConfig  Change[StreamPatch] `json:"default_stream_config,omitzero"`
	StreamCipher         Change[string]      `json:"stream_cipher,omitzero"`
	CreateStreamOnAppend Change[bool]        `json:"create_stream_on_append,omitzero"`
	CreateStreamOnRead   Change[bool]        `json:"create_stream_on_read,omitzero"`
}

// Apply returns the configuration as the patch changes it.
func (p BasinPatch) Apply(c BasinConfig) BasinConfig {
	applyInner(p.DefaultStreamConfig, &c.DefaultStreamConfig, StreamPatch.Apply)
	p.StreamCipher.apply(&c.StreamCipher)
	for _, f := range []struct {
		change Change[bool]
		value  *bool
	}{{p.CreateStreamOnAppend, &c.CreateStreamOnAppend}, {p.CreateStreamOnRead, &c.CreateStreamOnRead}} {
		if f.change.Sent {
			*f.value = f.change.Value != nil && *f.change.Value
		}
	}
	return c
}

// Check says which value cannot be, or is not there.
func (p BasinPatch) Check() error {
	return p.Apply(BasinConfig{}).Check()
}
