package streams

import (
	"crypto/sha256"
	"encoding/json"

	"nova/core"
	"nova/core/format"
	"nova/core/serve"
	"nova/prod/s2"
)

var classes = map[s2.StorageClass]core.Class{s2.Standard: core.Standard, s2.Express: core.Express}

var modes = [...]s2.TimestampingMode{format.ClientPrefer: s2.ClientPrefer, format.ClientRequire: s2.ClientRequire, format.Arrival: s2.Arrival}

// specOf is what a stream is created as that has a complete configuration.
func specOf(c s2.StreamConfig) (serve.Spec, error) {
	if err := c.Check(); err != nil {
		return serve.Spec{}, err
	}
	age, minAge := c.RetentionPolicy.AgeSecs, c.DeleteOnEmpty.MinAgeSecs
	spec := serve.Spec{Class: classes[*c.StorageClass], MaxAge: core.Ms(age) * 1000, DeleteOnEmpty: core.Ms(minAge) * 1000}
	for mode, name := range modes {
		if name == *c.Timestamping.Mode {
			spec.Timestamps.Mode = format.TimestampMode(mode)
		}
	}
	spec.Timestamps.Uncapped = *c.Timestamping.Uncapped
	return spec, nil
}

// newSpec is specOf for a new stream of a basin.
func (b *basin) newSpec(c s2.StreamConfig) (serve.Spec, error) {
	spec, err := specOf(b.complete(c))
	if err != nil || b.config.StreamCipher == nil {
		return spec, err
	}
	spec.Cipher = format.AES256GCM // Check accepts no other.
	return spec, b.config.Check()
}

// cipherName is a cipher as clients know it; nil for a plain stream.
func cipherName(c format.Cipher) *string {
	if c == format.Plain {
		return nil
	}
	return new(s2.AES256GCM)
}

// changedSettings returns the settings in which a spec differs from a descriptor.
func changedSettings(old format.Stream, spec serve.Spec) (changed serve.Settings) {
	for _, spec.Change = range []serve.Settings{serve.SetMaxAge, serve.SetClass, serve.SetDeleteOnEmpty, serve.SetTimestampMode, serve.SetUncapped} {
		if spec.Apply(old) != old {
			changed |= spec.Change
		}
	}
	return changed
}

// overwrittenSettings returns the settings that a change sets, among them those that have its value
// already. They are written too: another request may change them after the descriptor was read.
func overwrittenSettings(old format.Stream, change func(s2.StreamConfig) (s2.StreamConfig, error)) serve.Settings {
	other := format.Stream{Class: (old.Class + 1) % core.Classes}
	other.Timestamps.Uncapped = !old.Timestamps.Uncapped
	if old.Timestamps.Mode == other.Timestamps.Mode {
		other.Timestamps.Mode = format.Arrival
	}
	if old.MaxAge == 0 {
		other.MaxAge = 1000
	}
	if old.DeleteOnEmpty == 0 {
		other.DeleteOnEmpty = 1000
	}
	changed, err := change(configOf(&other))
	if err != nil {
		return 0
	}
	spec, err := specOf(changed)
	if err != nil {
		return 0
	}
	return changedSettings(other, spec)
}

// configOf is the complete configuration of a stream.
func configOf(s *format.Stream) s2.StreamConfig {
	class := s2.Standard
	if s.Class == core.Express {
		class = s2.Express
	}
	return s2.StreamConfig{
		StorageClass:    &class,
		RetentionPolicy: &s2.RetentionPolicy{AgeSecs: uint64(s.MaxAge+999) / 1000},
		Timestamping:    &s2.Timestamping{Mode: new(modes[s.Timestamps.Mode]), Uncapped: new(s.Timestamps.Uncapped)},
		DeleteOnEmpty:   &s2.DeleteOnEmpty{MinAgeSecs: uint64(s.DeleteOnEmpty+999) / 1000},
	}
}

// complete is a configuration with what it leaves out taken from the basin's defaults.
func (b *basin) complete(c s2.StreamConfig) s2.StreamConfig {
	if b.config.DefaultStreamConfig != nil {
		c = c.Over(*b.config.DefaultStreamConfig)
	}
	return c.Over(s2.DefaultStreamConfig())
}

// normalizedStream is normalized for a stream's configuration.
func normalizedStream(c s2.StreamConfig) s2.StreamConfig {
	if t := c.Timestamping; t != nil && *t == (s2.Timestamping{}) {
		c.Timestamping = nil
	}
	return c
}

// normalized drops the parts of a basin's defaults that set nothing, so that configurations with the
// same meaning are equal.
func normalized(c s2.BasinConfig) s2.BasinConfig {
	if c.DefaultStreamConfig == nil {
		return c
	}
	defaults := normalizedStream(*c.DefaultStreamConfig)
	if c.DefaultStreamConfig = nil; defaults != (s2.StreamConfig{}) {
		c.DefaultStreamConfig = &defaults
	}
	return c
}

// createRequest names a request to create something, so that it is known when it is sent again. It is
// zero if the request has no token.
type createRequest struct {
	name   string // by what the configuration means
	asSent string // by its text, which releases up to 0.6 have stored
}

// nameRequest takes a configuration as it was sent, and normalized.
func nameRequest[C s2.StreamConfig | s2.BasinConfig](token string, sent *C, meant C) createRequest {
	if token == "" {
		return createRequest{}
	}
	name := func(config *C) string {
		text, _ := json.Marshal(config) // These types cannot fail.
		sum := sha256.Sum256([]byte(token + "\n" + string(text)))
		return string(sum[:16])
	}
	if meant == *new(C) {
		return createRequest{name(nil), name(sent)}
	}
	return createRequest{name(&meant), name(sent)}
}

// is reports whether a stored name is that of the request.
func (r createRequest) is(stored string) bool {
	return stored != "" && (stored == r.name || stored == r.asSent)
}
