// Package initfile reads the basins and streams that nova serve --init-file declares. The file has
// the form that s2-lite reads.
package initfile

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"nova/internal/human"
	"nova/internal/linefile"
	"nova/internal/wholefile"
	"nova/prod/api"
	"nova/prod/s2"
)

// File is what a file declares. The zero value declares nothing.
type File struct {
	Schema string  `json:"$schema"` // for editors
	Basins []basin `json:"basins"`
}

type basin struct {
	Name   string `json:"name"`
	Config struct {
		DefaultStreamConfig  *streamConfig `json:"default_stream_config"`
		StreamCipher         *string       `json:"stream_cipher"`
		CreateStreamOnAppend bool          `json:"create_stream_on_append"`
		CreateStreamOnRead   bool          `json:"create_stream_on_read"`
	} `json:"config"`
	Streams []struct {
		Name   string       `json:"name"`
		Config streamConfig `json:"config"`
	} `json:"streams"`
}

// streamConfig differs from that of the API in its durations, which are text. It also takes the
// forms of the API, which nova basin show prints.
type streamConfig struct {
	StorageClass    *s2.StorageClass `json:"storage_class"`
	RetentionPolicy *retention       `json:"retention_policy"`
	Timestamping    *s2.Timestamping `json:"timestamping"`
	DeleteOnEmpty   *struct {
		MinAge     seconds `json:"min_age"`
		MinAgeSecs uint64  `json:"min_age_secs"`
	} `json:"delete_on_empty"`
}

type seconds uint64

// UnmarshalText reads a duration such as "1day".
func (s *seconds) UnmarshalText(text []byte) error {
	d, err := human.ParseDuration(string(text))
	if err == nil && (d < 0 || d%time.Second != 0) {
		err = fmt.Errorf("%q is negative, or no whole number of seconds", text)
	}
	*s = seconds(max(d, 0) / time.Second)
	return err
}

// retention is an age; 0 is for ever.
type retention struct{ age seconds }

// UnmarshalText reads "infinite", or a duration.
func (r *retention) UnmarshalText(text []byte) error {
	if strings.EqualFold(string(text), "infinite") {
		return nil
	}
	err := r.age.UnmarshalText(text)
	if err == nil && r.age == 0 {
		return errors.New(`records cannot be kept for no time: give at least 1s, or "infinite"`)
	}
	return err
}

// retentionOfAPI reads {"age": seconds} or {"infinite": {}}, and leaves other values to UnmarshalText.
func retentionOfAPI(from *jsontext.Decoder, r *retention) error {
	if from.PeekKind() != '{' {
		return errors.ErrUnsupported
	}
	var policy s2.RetentionPolicy
	object, err := from.ReadValue()
	if err == nil {
		err = policy.UnmarshalJSON(object)
	}
	r.age = seconds(policy.AgeSecs)
	return err
}

func (c *streamConfig) forAPI() (api s2.StreamConfig) {
	if c == nil {
		return api
	}
	api.StorageClass, api.Timestamping = c.StorageClass, c.Timestamping
	if c.RetentionPolicy != nil {
		api.RetentionPolicy = &s2.RetentionPolicy{AgeSecs: uint64(c.RetentionPolicy.age)}
	}
	if c.DeleteOnEmpty != nil {
		api.DeleteOnEmpty = &s2.DeleteOnEmpty{MinAgeSecs: max(uint64(c.DeleteOnEmpty.MinAge), c.DeleteOnEmpty.MinAgeSecs)}
	}
	return api
}

// Read reads and checks a file. An error names the place of the mistake.
func Read(path string) (File, error) {
	text, err := linefile.ReadFile(path, wholefile.Init)
	if err != nil {
		return File{}, err
	}
	f, err := parse(text)
	if err != nil {
		return File{}, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

func parse(text []byte) (f File, err error) {
	err = json.Unmarshal(text, &f, json.RejectUnknownMembers(true), json.WithUnmarshalers(json.UnmarshalFromFunc(retentionOfAPI)))
	line := func(offset int64) int { return 1 + bytes.Count(text[:min(int(offset), len(text))], []byte("\n")) }
	if wrong, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return f, fmt.Errorf("line %d is not valid JSON: %w", line(wrong.ByteOffset), wrong.Err)
	}
	if wrong, ok := errors.AsType[*json.SemanticError](err); ok {
		isDuration := wrong.GoType == reflect.TypeFor[retention]() || wrong.GoType == reflect.TypeFor[seconds]()
		if err = wrong.Err; err == nil || isDuration && wrong.JSONKind != '"' {
			err = fmt.Errorf("the value has the wrong type: give %s", wanted(wrong.GoType))
		}
		return f, fmt.Errorf("line %d, at %s: %w", line(wrong.ByteOffset), human.Quote(string(wrong.JSONPointer)), err)
	}
	if err != nil {
		return f, err
	}
	return f, f.check()
}

func (f File) check() error {
	seen := map[api.Address]bool{}
	check := func(at api.Address, badName error, c *streamConfig) error {
		if seen[at] {
			return errors.New("its name is there twice")
		}
		seen[at] = true
		if c != nil && c.DeleteOnEmpty != nil && c.DeleteOnEmpty.MinAge > 0 && c.DeleteOnEmpty.MinAgeSecs > 0 {
			return errors.New("delete_on_empty has both min_age and min_age_secs: give one")
		}
		return errors.Join(badName, c.forAPI().Check())
	}
	for i, b := range f.Basins {
		if err := check(api.Address{Basin: b.Name}, errors.Join(s2.CheckBasinName(b.Name), s2.BasinConfig{StreamCipher: b.Config.StreamCipher}.Check()), b.Config.DefaultStreamConfig); err != nil {
			return fmt.Errorf("at /basins/%d: %w", i, err)
		}
		for k, s := range b.Streams {
			if err := check(api.Address{Basin: b.Name, Stream: s.Name}, s2.CheckStreamName(s.Name), &s.Config); err != nil {
				return fmt.Errorf("at /basins/%d/streams/%d: %w", i, k, err)
			}
		}
	}
	return nil
}

// wanted says how a value of a type is written.
func wanted(t reflect.Type) string {
	switch {
	case t == reflect.TypeFor[retention]():
		return `a duration in quotes, such as "7d", or "infinite"`
	case t == reflect.TypeFor[seconds]():
		return `a duration in quotes, such as "7d"`
	case t.Kind() == reflect.Uint64:
		return "a whole number, without quotes"
	case t.Kind() == reflect.Bool:
		return "a boolean: true or false, without quotes"
	case t.Kind() == reflect.String:
		return "a string, in quotes"
	case t.Kind() == reflect.Slice:
		return "an array, in [ ]"
	}
	return "an object, in { }"
}
