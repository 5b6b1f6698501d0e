package routes

import (
	"cmp"
	"encoding/json"
	"net/http"

	"nova/core/keys"
	"nova/internal/format0"
	"nova/prod/daemon"
	"nova/prod/format0/client"
	"nova/prod/front"
	"nova/prod/s2"
)

// maxDescription bounds the body of a request to create a stream.
const maxDescription = 16 << 10

func describe(in daemon.Info) client.Stream {
	return client.Stream{
		Bucket: format0.Bucket(in.Stream.Bucket), Name: in.Stream.Name, Class: in.Stream.Class.String(), MaxAgeMs: int64(in.Stream.MaxAge),
		ID: in.ID, BornMs: int64(in.Stream.Birth), First: in.First, End: in.End, Star: in.Star,
	}
}

func (h *handler) list(w http.ResponseWriter, r *http.Request) error {
	var basin string // "": all
	if bucket := r.URL.Query().Get("bucket"); bucket != "" {
		basin = format0.Basin(bucket)
	}
	rights, err := h.authenticate(r)
	if err := cmp.Or(err, rights.Check(basin, "", s2.OpListStreams)); err != nil {
		return err
	}
	w.Header().Set("Content-Type", client.TypeLines)
	begun := false
	err = h.session.Streams(r.Context(), basin, func(in daemon.Info) error {
		rights, err := h.authenticate(r) // A long list may outlast its token.
		may := func(op s2.Op) bool { return rights.Check(in.Stream.Bucket, in.Stream.Name, op) == nil }
		if err != nil || !may(s2.OpListStreams) {
			return err
		}
		star, err := h.session.Get(r.Context(), keys.Star(in.Star))
		if err != nil {
			return err
		}
		if star[0].Rev != 0 { // Its star may have acknowledged more than is absorbed.
			if end, err := h.tail(w, r, front.Address{Basin: in.Stream.Bucket, Stream: in.Stream.Name}, in.ID); err == nil {
				in.End = end
			}
		}
		begun = true
		s := describe(in)
		if !may(s2.OpCheckTail) {
			s.First, s.End = 0, 0
		}
		if !may(s2.OpGetStreamConfig) {
			s.Class, s.MaxAgeMs = "", 0
		}
		return json.NewEncoder(w).Encode(s)
	})
	if err != nil && begun {
		panic(http.ErrAbortHandler) // The list must not look complete.
	}
	return err
}

func (h *handler) create(w http.ResponseWriter, r *http.Request) error {
	var s struct {
		client.Stream
		S2Name   string          `json:"stream"`
		S2Config json.RawMessage `json:"config"`
	}
	d := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxDescription))
	d.DisallowUnknownFields()
	if err := d.Decode(&s); err != nil {
		return badRequest("the body is no stream's description: %v", err)
	}
	if s.S2Name != "" { // Today's handler says that the basin is missing.
		h.today.ServeHTTP(w, r)
		return nil
	}
	config, err := configOf(s.Stream)
	if err != nil {
		return err
	}
	at := front.Address{Basin: format0.Basin(s.Bucket), Stream: format0.Stream(s.Name)}
	rights, err := h.authenticate(r)
	if err := cmp.Or(err, rights.Check(at.Basin, at.Stream, s2.OpCreateStream)); err != nil {
		return err
	}
	if err := h.config.AdmitStream(r.Context(), rights, at); err != nil {
		return err
	}
	if err := h.ensureBasin(r, rights, at.Basin); err != nil {
		return err
	}
	if _, err := h.config.Service.CreateStream(r.Context(), at.Basin, s2.CreateStream{Stream: at.Stream, Config: &config}, ""); err != nil {
		return err
	}
	info, err := h.info(r, at)
	if err == nil {
		answer(w, http.StatusCreated, describe(info))
	}
	return err
}

// configOf returns a whole configuration: no default of the basin may drop records that the client
// means to keep. The age is rounded up to seconds.
func configOf(s client.Stream) (s2.StreamConfig, error) {
	c := s2.DefaultStreamConfig()
	class := cmp.Or(s2.StorageClass(s.Class), s2.Standard)
	if err := keys.CheckName(s.Name); err != nil {
		return c, badRequest("%v", err)
	}
	if class != s2.Standard && class != s2.Express {
		return c, badRequest("%.40q is no storage class: choose standard or express", s.Class)
	}
	if s.MaxAgeMs < 0 {
		return c, badRequest("max_age_ms is %d: give 0 or more", s.MaxAgeMs)
	}
	c.StorageClass, c.RetentionPolicy = &class, &s2.RetentionPolicy{AgeSecs: (uint64(s.MaxAgeMs) + 999) / 1000}
	return c, c.Check()
}

// ensureBasin creates a missing basin: buckets needed no creating.
func (h *handler) ensureBasin(r *http.Request, rights front.Rights, basin string) error {
	if _, err := h.config.Service.BasinConfig(r.Context(), basin); !s2.HasCode(err, s2.CodeBasinNotFound) {
		return err
	}
	if err := rights.Check(basin, "", s2.OpCreateBasin); err != nil {
		return err
	}
	if _, err := h.config.Service.CreateBasin(r.Context(), s2.CreateBasin{Basin: basin}, ""); !s2.HasCode(err, s2.CodeExists) {
		return err
	}
	return nil
}

func (h *handler) remove(w http.ResponseWriter, r *http.Request) error {
	at, err := h.address(r, s2.OpDeleteStream)
	if err == nil {
		_, err = h.relay(w, translate(r, http.MethodDelete, at, ""), nil)
	}
	return noContent(w, err)
}

func noContent(w http.ResponseWriter, err error) error {
	if err == nil {
		w.WriteHeader(http.StatusNoContent)
	}
	return err
}
