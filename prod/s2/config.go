package s2

import (
	"cmp"
	"encoding/json"
	jsonv2 "encoding/json/v2"
)

// StorageClass says which stores take a stream's new records.
type StorageClass string

const (
	Standard StorageClass = "standard"
	Express  StorageClass = "express"
)

// TimestampingMode says whose clock a record's timestamp is from.
type TimestampingMode string

const (
	ClientPrefer  TimestampingMode = "client-prefer"  // the client's, if it sends one
	ClientRequire TimestampingMode = "client-require" // the client's, and an append without one is refused
	Arrival       TimestampingMode = "arrival"        // the server's
)

// RetentionPolicy says how long records are kept.
type RetentionPolicy struct {
	AgeSecs uint64 // 0: for ever
}

type jsonRetentionPolicy struct {
	Age      *uint64   `json:"age,omitempty"`
	Infinite *struct{} `json:"infinite,omitempty"`
}

// MarshalJSON writes {"age": seconds} or {"infinite": {}}.
func (p RetentionPolicy) MarshalJSON() ([]byte, error) {
	if p.AgeSecs == 0 {
		return json.Marshal(jsonRetentionPolicy{Infinite: &struct{}{}})
	}
	return json.Marshal(jsonRetentionPolicy{Age: &p.AgeSecs})
}

// UnmarshalJSON reads what MarshalJSON writes. An age of 0 is refused: it could be
// meant to keep everything, or nothing.
func (p *RetentionPolicy) UnmarshalJSON(b []byte) error {
	var sent jsonRetentionPolicy
	if err := jsonv2.Unmarshal(b, &sent, JSONOptions); err != nil {
		return err
	}
	if (sent.Age == nil) == (sent.Infinite == nil) {
		return Errorf(CodeInvalid, `the retention policy must be either {"age": seconds} or {"infinite": {}}`)
	}
	*p = RetentionPolicy{}
	if sent.Age != nil {
		if p.AgeSecs = *sent.Age; p.AgeSecs == 0 {
			return Errorf(CodeInvalid, `the retention policy has age 0: it must be at least 1 second, or {"infinite": {}}`)
		}
	}
	return nil
}

// Timestamping says how records get their timestamps.
type Timestamping struct {
	Mode     *TimestampingMode `json:"mode"`
	Uncapped *bool             `json:"uncapped"` // a client's timestamp may lie in the future
}

// DeleteOnEmpty says when a stream without records is deleted.
type DeleteOnEmpty struct {
	MinAgeSecs uint64 `json:"min_age_secs"` // 0: never
}

// StreamConfig is a stream's configuration, or what a part of it is said to be. A
// field that is nil is not set: Over fills it from the next layer. A zero that is
// set stays.
type StreamConfig struct {
	StorageClass    *StorageClass    `json:"storage_class"`
	RetentionPolicy *RetentionPolicy `json:"retention_policy"`
	Timestamping    *Timestamping    `json:"timestamping"`
	DeleteOnEmpty   *DeleteOnEmpty   `json:"delete_on_empty"`
}

// DefaultStreamConfig is what holds where neither a stream nor its basin says
// anything. Nothing is deleted that nobody asked to delete.
func DefaultStreamConfig() StreamConfig {
	return StreamConfig{
		StorageClass:    new(Standard),
		RetentionPolicy: &RetentionPolicy{},
		Timestamping:    &Timestamping{Mode: new(ClientPrefer), Uncapped: new(false)},
		DeleteOnEmpty:   &DeleteOnEmpty{},
	}
}

// Over returns the configuration with what it does not set taken from defaults. A
// stream's is sent.Over(basin).Over(DefaultStreamConfig()).
func (c StreamConfig) Over(defaults StreamConfig) StreamConfig {
	c.StorageClass = cmp.Or(c.StorageClass, defaults.StorageClass)
	c.RetentionPolicy = cmp.Or(c.RetentionPolicy, defaults.RetentionPolicy)
	c.DeleteOnEmpty = cmp.Or(c.DeleteOnEmpty, defaults.DeleteOnEmpty)
	if c.Timestamping == nil || defaults.Timestamping == nil {
		c.Timestamping = cmp.Or(c.Timestamping, defaults.Timestamping)
		return c
	}
	c.Timestamping = &Timestamping{
		Mode:     cmp.Or(c.Timestamping.Mode, defaults.Timestamping.Mode),
		Uncapped: cmp.Or(c.Timestamping.Uncapped, defaults.Timestamping.Uncapped),
	}
	return c
}

// maxAgeSecs is 35,000 years, which does not overflow in milliseconds.
const maxAgeSecs = 1 << 40

// Check says which value cannot be.
func (c StreamConfig) Check() error {
	if d := c.DeleteOnEmpty; d != nil && d.MinAgeSecs > maxAgeSecs {
		return Errorf(CodeInvalid, "delete_on_empty.min_age_secs is %d: give 0 to keep an empty stream for ever", d.MinAgeSecs)
	}
	if p := c.RetentionPolicy; p != nil && p.AgeSecs > maxAgeSecs {
		return Errorf(CodeInvalid, "the retention policy has age %d seconds: leave it out to keep records for ever", p.AgeSecs)
	}
	if s := c.StorageClass; s != nil && *s != Standard && *s != Express {
		return Errorf(CodeInvalid, "storage_class is %.40q: it must be standard or express", *s)
	}
	if c.Timestamping == nil || c.Timestamping.Mode == nil {
		return nil
	}
	switch m := *c.Timestamping.Mode; m {
	case ClientPrefer, ClientRequire, Arrival:
		return nil
	default:
		return Errorf(CodeInvalid, "the timestamping mode is %.40q: it must be client-prefer, client-require or arrival", m)
	}
}

// BasinConfig is a basin's configuration.
type BasinConfig struct {
	DefaultStreamConfig  *StreamConfig `json:"default_stream_config"` // for streams created from now on
	StreamCipher         *string       `json:"stream_cipher"`         // for streams created from now on; nil: they are plain
	CreateStreamOnAppend bool          `json:"create_stream_on_append"`
	CreateStreamOnRead   bool          `json:"create_stream_on_read"`
}

// Check says which value cannot be, or is not there.
func (c BasinConfig) Check() error {
	if c.StreamCipher != nil {
		if err := checkCipher(*c.StreamCipher); err != nil {
			return err
		}
	}
	if c.DefaultStreamConfig != nil {
		return c.DefaultStreamConfig.Check()
	}
	return nil
}
