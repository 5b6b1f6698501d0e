package api

import (
	"encoding/json"
	"log/slog"
	"net/http"

	"nova/prod/s2"
)

// reconfigured is the settings of a stream or a basin before and after a change. Either is nil if it is not known.
type reconfigured[Config s2.StreamConfig | s2.BasinConfig] struct{ was, is *Config }

// known returns a configuration, or nil after an error.
func known[Config s2.StreamConfig | s2.BasinConfig](c Config, err error) *Config {
	if err != nil {
		return nil
	}
	return &c
}

// by returns a change for a Service that notes the former settings. A service may try it on other values afterwards.
func (c *reconfigured[Config]) by(patch func(Config) Config) func(Config) (Config, error) {
	return func(old Config) (Config, error) {
		if c.was == nil {
			c.was = &old
		}
		return patch(old), nil
	}
}

// audit logs who has made the change, with both settings.
func (c *reconfigured[Config]) audit(log *slog.Logger, r *http.Request, by Rights, at Address, err error) {
	op, what := s2.OpReconfigureBasin, []slog.Attr{slog.String("basin", at.Basin)}
	if at.Stream != "" {
		op, what = s2.OpReconfigureStream, append(what, slog.String("stream", at.Stream))
	}
	was, _ := json.Marshal(c.was) // These types cannot fail.
	is, _ := json.Marshal(c.is)
	by.AuditWith(log, r, op, err, what, []slog.Attr{slog.String("was", string(was)), slog.String("config", string(is))})
}
