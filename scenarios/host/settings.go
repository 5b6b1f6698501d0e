package host

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	"nova/core/format"
)

// settings are a configuration or a patch: values as JSON, by dotted paths. The judges compute with
// these, and share no code with prod/s2.
type settings map[string]string

const (
	storageClass, retention = "storage_class", "retention_policy"
	stampMode, uncapped     = "timestamping.mode", "timestamping.uncapped"
	emptyAge                = "delete_on_empty.min_age_secs"

	streamDefaults, streamCipher = "default_stream_config", "stream_cipher"
	onAppend, onRead             = "create_stream_on_append", "create_stream_on_read"

	aesGCM = `"aes-256-gcm"`
)

var stampModes = []string{format.ClientPrefer: `"client-prefer"`, format.ClientRequire: `"client-require"`, format.Arrival: `"arrival"`}

// keepFor is a retention policy; 0 is for ever.
func keepFor(seconds int) string {
	if seconds == 0 {
		return `{"infinite":{}}`
	}
	return fmt.Sprintf(`{"age":%d}`, seconds)
}

// parseSettings returns nil unless the text is a JSON object.
func parseSettings(text []byte) settings {
	var object map[string]json.RawMessage
	if json.Unmarshal(text, &object) != nil || object == nil {
		return nil
	}
	s := settings{}
	for name, value := range object {
		if inner := parseSettings(value); inner == nil || name == retention {
			s[name] = string(value)
		} else {
			maps.Copy(s, inner.within(name))
		}
	}
	return s
}

func (s *settings) UnmarshalJSON(text []byte) error {
	*s = parseSettings(text)
	return nil
}

func (s settings) json() string {
	object := map[string]json.RawMessage{}
	for path, value := range s {
		name, _, nested := strings.Cut(path, ".")
		if nested {
			value = s.part(name).json()
		}
		object[name] = []byte(value)
	}
	return string(encodeJSON(object))
}

// part returns the value of a field that is an object.
func (s settings) part(name string) settings {
	inner := settings{}
	for path, value := range s {
		if rest, ok := strings.CutPrefix(path, name+"."); ok {
			inner[rest] = value
		}
	}
	return inner
}

// within is the inverse of part.
func (s settings) within(name string) settings {
	outer := settings{}
	for path, value := range s {
		outer[name+"."+path] = value
	}
	return outer
}

// with applies a patch, in which null removes a value or a whole object.
func (s settings) with(patch settings) settings {
	next := maps.Clone(s)
	for path, value := range patch {
		if next[path] = value; value == "null" {
			maps.DeleteFunc(next, func(p, _ string) bool { return p == path || strings.HasPrefix(p, path+".") })
		}
	}
	return next
}

// ofStreamIn completes a stream's settings from its basin's defaults, and then from Nova's.
func (s settings) ofStreamIn(basin settings) settings {
	return settingsOf(format.Stream{}).with(basin.part(streamDefaults)).with(s)
}

// ofBasin completes a basin's settings.
func (s settings) ofBasin() settings { return settings{onAppend: "false", onRead: "false"}.with(s) }

func settingsOf(d format.Stream) settings {
	return settings{
		storageClass: fmt.Sprintf("%q", d.Class), retention: keepFor(int(d.MaxAge / 1000)),
		stampMode: stampModes[d.Timestamps.Mode], uncapped: fmt.Sprint(d.Timestamps.Uncapped),
		emptyAge: fmt.Sprint(int64(d.DeleteOnEmpty / 1000)),
	}
}

// basinSettings returns nil for a basin that is absent, or being deleted.
func (v version) basinSettings() settings {
	b, err := format.DecodeBasin(v.val)
	if err != nil || b.DeletedAt != 0 {
		return nil
	}
	return parseSettings([]byte(b.Config)).ofBasin()
}

// drawSettings draws some of a stream's settings. A calm run has no class among them: a star that hands
// one stream over to another class begins a new chain, which interrupts all of its streams.
func (u *user) drawSettings(patch bool) settings {
	const longest = 1 << 40
	s := settings{}
	if u.r.shape.weather != calm {
		u.maySet(s, patch, storageClass, `"standard"`, `"express"`)
	}
	u.maySet(s, patch, retention, keepFor(0), keepFor(0), keepFor(1), keepFor(2), keepFor(3600), keepFor(longest))
	u.maySet(s, patch, stampMode, stampModes...)
	u.maySet(s, patch, uncapped, "true", "false")
	u.maySet(s, patch, emptyAge, "0", "0", "1", "7200", fmt.Sprint(longest))
	if object := pick(u.rng, "timestamping", "delete_on_empty"); patch && len(s.part(object)) == 0 && u.oneIn(3) {
		s[object] = "null"
	}
	return s
}

func (u *user) drawBasinSettings(patch bool) settings {
	s := u.drawSettings(patch).within(streamDefaults)
	if u.oneIn(4) {
		s = settings{}
		if patch && u.oneIn(2) {
			s[streamDefaults] = "null"
		}
	}
	u.maySet(s, patch, streamCipher, aesGCM)
	u.maySet(s, patch, onAppend, "true", "true", "false")
	u.maySet(s, patch, onRead, "true", "false")
	return s
}

func (u *user) maySet(s settings, patch bool, path string, values ...string) {
	switch {
	case u.oneIn(2):
	case patch && u.oneIn(4):
		s[path] = "null"
	default:
		s[path] = pick(u.rng, values...)
	}
}
