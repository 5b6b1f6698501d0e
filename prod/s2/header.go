package s2

import (
	"errors"
	"net/http"
	"strings"
)

// StreamConfigHeader configures the stream that an append or a read creates. Its value is a
// StreamConfig as JSON.
const StreamConfigHeader = "S2-Stream-Config"

// WarningHeader is Nova's own. It says in an answer what a request has done that its sender may not expect.
const WarningHeader = "Nova-Warning"

// DoneHeader is Nova's own. It marks the answer to a deletion or a revocation, which has no body, so that a client can
// tell it from a proxy's answer with the same status.
const DoneHeader = "Nova-Done"

// maxConfigHeader is some twenty times the length of a whole configuration.
const maxConfigHeader = 4 << 10

// RequestStreamConfig returns the configuration in a request's StreamConfigHeader, or nil.
func RequestStreamConfig(h http.Header) (*StreamConfig, error) {
	text, sent, err := singleHeader(h, StreamConfigHeader, maxConfigHeader)
	if !sent || err != nil {
		return nil, err
	}
	if !strings.HasPrefix(text, "{") {
		return nil, Errorf(CodeBadHeader, `the header s2-stream-config must be a JSON object, such as {"retention_policy": {"age": 3600}}`)
	}
	var c StreamConfig
	if err := decodeKnown([]byte(text), &c); err != nil {
		return nil, badConfigHeader(err)
	}
	if err := c.Check(); err != nil {
		return nil, badConfigHeader(err)
	}
	return &c, nil
}

func badConfigHeader(err error) error {
	cause := err.Error()
	if coded, ok := errors.AsType[*Error](err); ok {
		cause = coded.Message
	} else if errors.Is(err, errTrailing) {
		cause = "it must be one JSON object, and " + cause
	}
	return Errorf(CodeBadHeader, "the header s2-stream-config is invalid: %s", cause)
}

// singleHeader returns the trimmed value of a header that may be sent once. Its errors do not quote
// the value, which may be a secret. They name the header in lower case, as S2's do.
func singleHeader(h http.Header, name string, maxBytes int) (value string, sent bool, err error) {
	values := h.Values(name)
	if len(values) == 0 {
		return "", false, nil
	}
	value = strings.TrimSpace(values[0])
	switch {
	case len(values) > 1:
		err = Errorf(CodeBadHeader, "the header %s is sent %d times: send it once", strings.ToLower(name), len(values))
	case value == "":
		err = Errorf(CodeBadHeader, "the header %s is empty: give it a value, or leave it out", strings.ToLower(name))
	case len(value) > maxBytes:
		err = Errorf(CodeBadHeader, "the header %s has %d bytes: at most %d are allowed", strings.ToLower(name), len(value), maxBytes)
	}
	return value, true, err
}
