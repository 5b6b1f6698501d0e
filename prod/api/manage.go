package api

import (
	"cmp"
	"net/http"
	"strings"

	"nova/prod/access"
	"nova/prod/s2"
)

// decode reads the body of a request about basins, streams or tokens. A request that may have
// none keeps what v is.
func (h *handler) decode(r *http.Request, mayBeEmpty bool, v interface{ Check() error }) error {
	body, err := h.readJSON(r)
	if err != nil || (len(body) == 0 && mayBeEmpty) {
		return err
	}
	return s2.DecodeJSON(body, v)
}

// readJSON returns the text of such a body.
func (h *handler) readJSON(r *http.Request) ([]byte, error) {
	e, err := s2.RequestEncoding(r.Header)
	if err != nil {
		return nil, err
	}
	if e.Media != s2.JSON {
		return nil, s2.Errorf(s2.CodeMediaType, "basins and streams are described in JSON: send Content-Type: application/json")
	}
	body, err := s2.ReadBody(r, e, func(bytes int) error {
		return s2.Errorf(s2.CodeInvalid, "the body is too long for a configuration: it takes more than %d bytes", s2.SmallBody)
	})
	if err == nil { // The token may have been revoked while the body was on its way.
		_, err = h.Authenticate(r)
	}
	return body, err
}

// basin returns the basin that a request's path names, if its sender may do so with it.
func (h *handler) basin(r *http.Request, allOf ...s2.Op) (string, Rights, error) {
	rights, err := h.Authenticate(r)
	if err != nil {
		return "", rights, err
	}
	basin := r.PathValue("basin")
	if err := s2.CheckBasinName(basin); err != nil {
		return "", rights, s2.Errorf(s2.CodeBadPath, "%v", err)
	}
	for _, op := range allOf {
		err = cmp.Or(err, rights.Check(basin, "", op))
	}
	return basin, rights, err
}

func (h *handler) listBasins(w http.ResponseWriter, r *http.Request) error {
	rights, err := h.Authenticate(r)
	if err != nil {
		return err
	}
	l, err := s2.ParseList(r.URL.Query())
	if err != nil {
		return err
	}
	page, more, err := access.Listing[s2.BasinInfo]{
		Op: s2.OpListBasins, Name: func(b s2.BasinInfo) string { return b.Name },
		Fetch: func(l s2.List) ([]s2.BasinInfo, bool, error) {
			page, err := h.Service.ListBasins(r.Context(), l)
			return page.Basins, page.HasMore, err
		},
	}.Page(rights, l)
	for i := range page {
		page[i].Location = &h.Location
	}
	if err == nil {
		err = h.addUsage(r, rights, page)
	}
	return h.answerFound(w, r, s2.BasinList{Basins: page, HasMore: more}, err)
}

func (h *handler) createBasin(w http.ResponseWriter, r *http.Request) error {
	rights, err := h.Authenticate(r)
	if err != nil {
		return err
	}
	var ask s2.CreateBasin
	if err := h.decode(r, false, &ask); err != nil {
		return err
	}
	if err := cmp.Or(rights.Check(ask.Basin, "", s2.OpCreateBasin), h.checkLocation(ask.Location)); err != nil {
		return err
	}
	token, err := s2.RequestToken(r.Header)
	if err != nil {
		return err
	}
	service := h.Service
	if rights.Check(ask.Basin, "", s2.OpReconfigureBasin) == nil { // Otherwise a recovery could never open its basin.
		service = h.serviceFor(r)
	}
	info, err := service.CreateBasin(r.Context(), ask, token)
	if err != nil {
		return err
	}
	info.Location = &h.Location
	return h.answerProvision(w, r, createResult(info.Existed), info)
}

// createResult is the result of a create, which may repeat an earlier one with its request token.
func createResult(existed bool) Provision {
	if existed {
		return Noop
	}
	return Created
}

// answerProvision answers a request to create or to ensure something.
func (h *handler) answerProvision(w http.ResponseWriter, r *http.Request, p Provision, info any) error {
	w.Header().Set("S2-Provision-Result", string(p))
	status := http.StatusOK
	if p == Created || r.Method == http.MethodPost {
		status = http.StatusCreated
	}
	return h.answerJSON(w, r, status, info)
}

func (h *handler) ensureBasin(w http.ResponseWriter, r *http.Request) error {
	basin, rights, err := h.basin(r, s2.OpCreateBasin, s2.OpReconfigureBasin)
	if err != nil {
		return err
	}
	body, err := h.readJSON(r)
	if err != nil {
		return err
	}
	ask, err := s2.DecodeEnsureBasin(body)
	if err != nil {
		return err
	}
	if err := h.checkLocation(ask.Location); err != nil {
		return err
	}
	change := reconfigured[s2.BasinConfig]{was: known(h.Service.BasinConfig(r.Context(), basin))}
	info, became, err := h.Service.EnsureBasin(r.Context(), basin, ask)
	if became == Updated && err == nil {
		change.is = known(h.Service.BasinConfig(r.Context(), basin))
	}
	if err != nil || became == Updated {
		change.audit(h.Log, r, rights, Address{Basin: basin}, err)
	}
	if err != nil {
		return err
	}
	info.Location = &h.Location
	return h.answerProvision(w, r, became, info)
}

func (h *handler) basinConfig(w http.ResponseWriter, r *http.Request) error {
	basin, _, err := h.basin(r, s2.OpGetBasinConfig)
	if err != nil {
		return err
	}
	c, err := h.Service.BasinConfig(r.Context(), basin)
	return h.answerFound(w, r, c, err)
}

func (h *handler) changeBasin(w http.ResponseWriter, r *http.Request) error {
	basin, rights, err := h.basin(r, s2.OpReconfigureBasin)
	if err != nil {
		return err
	}
	var patch s2.BasinPatch
	if err := h.decode(r, false, &patch); err != nil {
		return err
	}
	var change reconfigured[s2.BasinConfig]
	c, err := h.serviceFor(r).ChangeBasin(r.Context(), basin, change.by(patch.Apply))
	change.is = known(c, err)
	change.audit(h.Log, r, rights, Address{Basin: basin}, err)
	return h.answerFound(w, r, c, err)
}

// answerDone answers a deletion or a revocation.
func answerDone(w http.ResponseWriter, status int) {
	w.Header().Set(s2.DoneHeader, "true")
	w.WriteHeader(status)
}

func (h *handler) deleteBasin(w http.ResponseWriter, r *http.Request) error {
	basin, rights, err := h.basin(r, s2.OpDeleteBasin)
	if err == nil {
		err = h.Service.DeleteBasin(r.Context(), basin)
		h.audit(r, rights, s2.OpDeleteBasin, Address{Basin: basin}, err)
	}
	if err == nil {
		answerDone(w, http.StatusAccepted)
	}
	return err
}

func (h *handler) listStreams(w http.ResponseWriter, r *http.Request) error {
	rights, err := h.Authenticate(r)
	if err != nil {
		return err
	}
	basin, err := s2.RequestBasin(r, h.Domain)
	if err != nil {
		return err
	}
	l, err := s2.ParseList(r.URL.Query())
	if err != nil {
		return err
	}
	l.Prefix = rights.AutoPrefix + l.Prefix
	l.StartAfter = rights.AutoPrefix + l.StartAfter // This also skips a stream whose whole name is the prefix.
	tails, err := s2.ParseTails(r.URL.Query())
	if err != nil {
		return err
	}
	options, err := s2.ParseStreamListOptions(r.URL.Query())
	if err == nil && options.Require != "" {
		err = checkCovers(rights, basin, l.Prefix, s2.OpListStreams, options.Require)
	}
	if err != nil {
		return err
	}
	if tails != "" {
		return h.listTails(w, r, rights, basin, l, tails)
	}
	if options.Erasure != "" {
		return h.answerErasure(w, r, rights, basin, l.Prefix, options)
	}
	page, more, err := access.Listing[s2.StreamInfo]{
		Op: s2.OpListStreams, Basin: basin, Name: func(s s2.StreamInfo) string { return s.Name },
		Fetch: func(l s2.List) ([]s2.StreamInfo, bool, error) {
			page, err := h.Service.ListStreams(r.Context(), basin, l)
			return page.Streams, page.HasMore, err
		},
	}.Page(rights, l)
	if err == nil && options.Usage {
		err = h.addStoredBytes(r.Context(), rights, basin, page)
	}
	for i := range page {
		page[i].Name = strings.TrimPrefix(page[i].Name, rights.AutoPrefix)
	}
	return h.answerFound(w, r, s2.StreamList{Streams: page, HasMore: more, Covers: options.Require}, err)
}

func (h *handler) createStream(w http.ResponseWriter, r *http.Request) error {
	rights, err := h.Authenticate(r)
	if err != nil {
		return err
	}
	basin, err := s2.RequestBasin(r, h.Domain)
	if err != nil {
		return err
	}
	var ask s2.CreateStream
	if err := h.decode(r, false, &ask); err != nil {
		return err
	}
	ask.Stream = rights.AutoPrefix + ask.Stream
	if err := cmp.Or(ask.Check(), rights.Check(basin, ask.Stream, s2.OpCreateStream)); err != nil {
		return err
	}
	token, err := s2.RequestToken(r.Header)
	if err == nil && ask.Cipher != "" {
		err = rights.Check(basin, "", s2.OpReconfigureBasin)
	}
	if err == nil && r.Header.Get(s2.RecoveryHeader) != "" { // Only that opens the stream.
		err = rights.Check(basin, ask.Stream, s2.OpReconfigureStream)
	}
	if err != nil {
		return err
	}
	if err := h.AdmitStream(r.Context(), rights, Address{Basin: basin, Stream: ask.Stream}); err != nil {
		return err
	}
	info, err := h.serviceFor(r).CreateStream(r.Context(), basin, ask, token)
	if err != nil {
		return err
	}
	info.Name = strings.TrimPrefix(info.Name, rights.AutoPrefix)
	return h.answerProvision(w, r, createResult(info.Existed), info)
}

func (h *handler) ensureStream(w http.ResponseWriter, r *http.Request) error {
	at, rights, err := h.authorize(r, s2.OpCreateStream)
	if err == nil {
		err = rights.Check(at.Basin, at.Stream, s2.OpReconfigureStream)
	}
	if err != nil {
		return err
	}
	var config s2.StreamConfig
	if err := h.decode(r, true, &config); err != nil {
		return err
	}
	if err := h.AdmitStream(r.Context(), rights, at); err != nil {
		return err
	}
	change := reconfigured[s2.StreamConfig]{was: known(h.Service.StreamConfig(r.Context(), at))}
	info, became, err := h.Service.EnsureStream(r.Context(), at, config)
	if became == Updated && err == nil {
		change.is = known(h.Service.StreamConfig(r.Context(), at))
	}
	if err != nil || became == Updated {
		change.audit(h.Log, r, rights, at, err)
	}
	if err != nil {
		return err
	}
	info.Name = strings.TrimPrefix(info.Name, rights.AutoPrefix)
	return h.answerProvision(w, r, became, info)
}

func (h *handler) streamConfig(w http.ResponseWriter, r *http.Request) error {
	at, _, err := h.authorize(r, s2.OpGetStreamConfig)
	if err != nil {
		return err
	}
	c, err := h.Service.StreamConfig(r.Context(), at)
	return h.answerFound(w, r, c, err)
}

func (h *handler) changeStream(w http.ResponseWriter, r *http.Request) error {
	at, rights, err := h.authorize(r, s2.OpReconfigureStream)
	if err != nil {
		return err
	}
	var patch s2.StreamPatch
	if err := h.decode(r, false, &patch); err != nil {
		return err
	}
	var change reconfigured[s2.StreamConfig]
	c, err := h.serviceFor(r).ChangeStream(r.Context(), at, change.by(patch.Apply))
	change.is = known(c, err)
	change.audit(h.Log, r, rights, at, err)
	return h.answerFound(w, r, c, err)
}

func (h *handler) deleteStream(w http.ResponseWriter, r *http.Request) error {
	at, rights, err := h.authorize(r, s2.OpDeleteStream)
	if err == nil {
		err = h.Service.DeleteStream(r.Context(), at, strings.Trim(r.Header.Get("If-Match"), `"`))
		h.audit(r, rights, s2.OpDeleteStream, at, err)
	}
	if err == nil {
		answerDone(w, http.StatusAccepted)
	}
	return err
}
