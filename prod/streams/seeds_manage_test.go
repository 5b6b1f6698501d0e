package streams

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/internal/testkit/steptest"
	"nova/prod/s2"
)

type modelBasin struct {
	exists, deleting  bool
	allKnow           bool // each server has deleted it, or has seen that
	config            s2.BasinConfig
	request, closedBy string
	streams           map[string]*modelStream
}

type modelStream struct {
	exists, encrypted bool
	config            s2.StreamConfig
	request, recovery string   // that have created it
	records           []string // a command is ""
	first             uint64
}

func (m *modelStream) end() uint64 { return uint64(len(m.records)) }

func (m *modelStream) closedBy() string {
	if m.exists && m.config.DeleteOnEmpty.MinAgeSecs == s2.UnfinishedSecs {
		return m.recovery
	}
	return ""
}

func (s *seed) current() (*modelBasin, *modelStream) {
	b := cmp.Or(s.basins[s.at.Basin], &modelBasin{})
	return b, cmp.Or(b.streams[s.at.Stream], &modelStream{})
}

func (s *seed) addBasin(b modelBasin) {
	b.exists, b.streams = true, map[string]*modelStream{}
	s.basins[s.at.Basin] = &b
}

func (b *modelBasin) newStream(c s2.StreamConfig) *modelStream {
	c = c.Over(*cmp.Or(b.config.DefaultStreamConfig, &s2.StreamConfig{})).Over(s2.DefaultStreamConfig())
	return &modelStream{exists: true, config: c, encrypted: b.config.StreamCipher != nil}
}

func (q *question) needsBasin(b *modelBasin) {
	q.refuse(!b.exists, s2.CodeBasinNotFound)
	q.refuse(b.deleting, s2.CodeBasinDeletionPending)
}

func (q *question) needsStream(b *modelBasin, m *modelStream) {
	if !m.exists {
		q.needsBasin(b)
		q.refuse(b.exists && !b.deleting, s2.CodeStreamNotFound)
	}
}

func (q *question) needsOpen(closedBy string) {
	q.refuse(closedBy != "" && q.recovery == "", s2.CodeRateLimited)
	q.refuse(closedBy != "" && q.recovery != "" && q.recovery != closedBy, s2.CodeExists)
}

// creates expects the refusals of a new stream. If the name is taken, the server need not come to them.
func (q *question) creates(b *modelBasin, old, next *modelStream) {
	refused := q.refused
	q.needsOpen(b.closedBy)
	q.mayRefuse(q.limited && q.token != nil && (!old.exists || q.faulty), s2.CodeRateLimited)
	q.mayRefuse(q.percent > core.RefuseCreates && q.faulty, s2.CodeRateLimited)
	q.refuse(q.percent > core.RefuseCreates && !old.exists, s2.CodeRateLimited)
	if old.exists {
		q.refused = refused
	}
}

// name draws a request token, and returns what a repetition must have in common with this request.
func (q *question) name(config string) string {
	q.mayRecover()
	token := steptest.Pick(q.Case, "request token", "", "x", "y")
	q.header.Set("S2-Request-Token", token)
	q.maySpoil("S2-Request-Token", strings.Repeat("x", 37), s2.CodeBadHeader)
	if token == "" && q.recovery == "" {
		q.ifDone = s2.CodeExists
		return ""
	}
	return cmp.Or(q.recovery, token+config)
}

func (q *question) expectProvision(existed, changed bool) {
	want := "created"
	if existed {
		want = map[bool]string{true: "updated", false: "noop"}[changed]
	}
	if !q.repeated {
		q.same("the result", want, q.answer.Header().Get("S2-Provision-Result"))
	}
}

// drawSetting draws a configuration with at most one field.
func (s *seed) drawSetting(forNew bool) (text string, c s2.StreamConfig) {
	text = steptest.Pick(s.Case, "setting", `{}`, `{"retention_policy":{"age":86400}}`, `{"delete_on_empty":{"min_age_secs":0}}`,
		`{"delete_on_empty":{"min_age_secs":86400}}`, `{"storage_class":"express"}`, `{"retention_policy":{"infinite":{}}}`,
		`{"timestamping":{"mode":"client-require"}}`, `{"timestamping":{"uncapped":true}}`)
	if s.recovers && s.either("closed") {
		text = fmt.Sprintf(`{"delete_on_empty":{"min_age_secs":%d}}`, s2.UnfinishedSecs)
	}
	must(s, json.Unmarshal([]byte(text), &c))
	return text, c
}

func (s *seed) createBasin() {
	b, _ := s.current()
	next := modelBasin{config: s2.BasinConfig{CreateStreamOnAppend: !s.rarely("not on append"), CreateStreamOnRead: s.rarely("on read")}}
	if text, c := s.drawSetting(true); text != `{}` {
		next.config.DefaultStreamConfig = &c
	}
	if s.Below("cipher", 8) == 5 {
		next.config.StreamCipher = new(s2.AES256GCM)
	}
	ensure := s2.EnsureBasin{Config: &next.config}
	q, ensures := s.ask("POST", "/basins", s.json(s2.CreateBasin{Basin: s.at.Basin, EnsureBasin: ensure})), s.either("ensure")
	if ensures {
		q.method, q.target, q.body = "PUT", "/v1/basins/"+s.at.Basin, s.json(ensure)
		q.needs(s.at.Basin, "", s2.OpReconfigureBasin)
		if next.config.StreamCipher == nil && s.either("omits the cipher") {
			q.body = strings.Replace(q.body, `"stream_cipher":null,`, "", 1)
			if b.exists {
				next.config.StreamCipher = b.config.StreamCipher
			}
		}
	} else {
		next.request = q.name(q.body)
		next.closedBy = q.recovery
		q.refuse(b.exists && (next.request == "" || next.request != b.request), s2.CodeExists)
	}
	q.needs(s.at.Basin, "", s2.OpCreateBasin)
	q.refuse(b.deleting, s2.CodeBasinDeletionPending)
	if !q.send() {
		return
	}
	q.expectProvision(b.exists, ensures && !reflect.DeepEqual(b.config, next.config))
	if !b.exists {
		s.addBasin(next)
	} else if ensures {
		b.config = next.config
	}
}

func (s *seed) configureBasin() {
	b, _ := s.current()
	onAppend := s.either("on append")
	q := s.ask("PATCH", "/basins/"+s.at.Basin, fmt.Sprintf(`{"create_stream_on_append":%v}`, onAppend))
	if q.errs("no body", s2.CodeBadJSON) {
		q.body = ""
	}
	q.mayRecover()
	q.needs(s.at.Basin, "", s2.OpReconfigureBasin)
	q.needsBasin(b)
	if q.recovery != "" {
		q.needsOpen(b.closedBy)
	}
	switch {
	case !q.send():
		return
	case q.recovery == "":
		b.config.CreateStreamOnAppend = onAppend
	case b.closedBy != "":
		b.closedBy, b.request = "", ""
	}
	s.same("the basin", []s2.BasinConfig{b.config}, answers[s2.BasinConfig](q))
}

// spreads is how long a change may take to reach the other server.
const spreads = 1100 * time.Millisecond

func (s *seed) deleteBasin() {
	b, _ := s.current()
	q := s.ask("DELETE", "/basins/"+s.at.Basin, "")
	q.needs(s.at.Basin, "", s2.OpDeleteBasin)
	q.refuse(!b.exists, s2.CodeBasinNotFound)
	if q.send() {
		b.deleting = true
		if s.either("the other server is asked") {
			_, err := s.services[1-q.server].BasinConfig(s.Context(), s.at.Basin)
			b.allKnow = b.allKnow || said(err) == s2.CodeBasinDeletionPending
		}
		time.Sleep(spreads)
		if s.either("an append follows") {
			s.append()
		}
	}
}

func (s *seed) clearBasins() {
	service := s.services[s.Below("server", 2)]
	var err error
	s.withFault(func(ctx context.Context) {
		err = cmp.Or(service.ClearBasin(ctx, s.at.Basin), service.clearBasins(ctx), ctx.Err())
	})
	if err != nil && s.isShaken() {
		time.Sleep(2 * time.Second)
		err = service.clearBasins(s.Context())
	}
	must(s, err)
	maps.DeleteFunc(s.basins, func(_ string, b *modelBasin) bool { return b.deleting })
}

func (s *seed) createStream() {
	b, m := s.current()
	text, c := s.drawSetting(true)
	next, cipher := b.newStream(c), steptest.Pick(s.Case, "cipher", "", "", "", "", s2.NoCipher, s2.AES256GCM, "")
	q := s.ask("POST", "/streams", s.json(s2.CreateStream{Stream: s.at.Stream, Config: &c, Cipher: cipher}))
	if cipher != "" {
		next.encrypted = cipher == s2.AES256GCM
		q.needs(s.at.Basin, "", s2.OpReconfigureBasin)
	}
	next.request = q.name(text)
	next.recovery = q.recovery
	q.needs(s.at.Basin, s.at.Stream, s2.OpCreateStream)
	q.needsBasin(b)
	q.creates(b, m, next)
	q.refuse(m.exists && (next.request == "" || next.request != m.request), s2.CodeExists)
	if q.send() {
		q.expectProvision(m.exists, false)
		b.streams[s.at.Stream] = cmp.Or(b.streams[s.at.Stream], next)
	}
}

func (s *seed) configureStream() {
	b, m := s.current()
	text, c := s.drawSetting(!m.exists)
	q, next := s.ask(steptest.Pick(s.Case, "method", "PATCH", "PUT"), "/streams/*", text), b.newStream(c)
	q.needs(s.at.Basin, s.at.Stream, s2.OpReconfigureStream)
	q.needsBasin(b)
	if q.method == "PUT" {
		q.body = strings.TrimPrefix(text, "{}")
		q.needs(s.at.Basin, s.at.Stream, s2.OpCreateStream)
		q.creates(b, m, next)
	} else {
		q.mayRecover()
		q.needsStream(b, m)
		next.config = c.Over(m.config)
	}
	if m.exists {
		config := next.config
		*next = *m
		next.config = config
		q.needsOpen(m.closedBy())
		q.refuse(m.closedBy() == "" && next.closedBy() != "", s2.CodeInvalid)
	}
	if !q.send() {
		return
	}
	if q.method == "PUT" {
		q.expectProvision(m.exists, !reflect.DeepEqual(m.config, next.config))
	} else {
		s.same("the configuration", []s2.StreamConfig{next.config}, answers[s2.StreamConfig](q))
	}
	*m, b.streams[s.at.Stream] = *next, m
	if requiresTimestamps(m) { // An append may go by the old rows for so long, but no refusal.
		time.Sleep(spreads)
	}
}

func (s *seed) showStream() {
	b, m := s.current()
	q := s.ask("GET", "/streams/*", "")
	q.needs(s.at.Basin, s.at.Stream, s2.OpGetStreamConfig)
	q.needsStream(b, m)
	if q.send() {
		s.same("the configuration", []s2.StreamConfig{m.config}, answers[s2.StreamConfig](q))
	}
}

func (s *seed) deleteStream() {
	b, m := s.current()
	q := s.ask("DELETE", "/streams/*", "")
	if info, _ := s.stored(); s.either("by id") {
		other := uint64(s.Below("of another", 2))
		q.header.Set("If-Match", fmt.Sprint(info.ID+other))
		q.refuse(other > 0, s2.CodeStreamNotFound)
	}
	q.needs(s.at.Basin, s.at.Stream, s2.OpDeleteStream)
	q.needsStream(b, m)
	q.ifDone = map[bool]s2.Code{false: s2.CodeStreamNotFound, true: s2.CodeBasinDeletionPending}[b.deleting]
	if q.send() {
		delete(b.streams, s.at.Stream)
	}
}

func (s *seed) list() { s.listOf(steptest.Pick(s.Case, "of", "streams", "basins", "access-tokens")) }

func (s *seed) listOf(kind string) {
	b, _ := s.current()
	l := s2.List{Prefix: steptest.Pick(s.Case, "prefix", "", "", "a", "t"), Limit: steptest.Pick(s.Case, "limit", 9, 1, 2)}
	l.StartAfter = steptest.Pick(s.Case, "after", "", "", "a", "t0", basinName)
	if s.rarely("starts before the prefix") { // The other names lie between the two.
		l.StartAfter, l.Prefix = "0", map[string]string{"streams": "c", "basins": "test-o", "access-tokens": "t1"}[kind]
		l.Limit = 1
	}
	q, op := s.ask("GET", "/"+kind+"?"+l.Query().Encode(), ""), s2.Op("list-"+kind)
	q.needs("", "", op)
	names, shows := maps.Keys(s.tokens), func(id string) bool { return s.tokens[id].valid }
	var absorbed map[string]uint64 // nil: no tails are asked for
	switch kind {
	case "streams":
		if !s.rarely("without tails") && s.apply(core.Get(keys.Name(s.at.Basin, "zz"))).Rev == 0 { // See damage.
			q.target, absorbed = q.target+"&tails=true", s.absorbed()
		}
		q.needs(s.at.Basin, "", op)
		refused := q.refused
		q.needsBasin(b)
		if q.token != nil { // A list outside its scope is empty without a look at the basin.
			q.refused = refused
		}
		names, shows = maps.Keys(b.streams), func(name string) bool { return q.token.allows("", name, op) }
	case "basins":
		q.target += steptest.Pick(s.Case, "usage", "", "&usage=true")
		names, shows = maps.Keys(s.basins), func(name string) bool { return q.token.allows(name, "", op) }
	}
	if !q.send() {
		return
	}
	want := slices.DeleteFunc(slices.Sorted(names), func(n string) bool {
		return !shows(n) || n <= l.StartAfter || !strings.HasPrefix(n, l.Prefix)
	})
	body := q.answer.Body.Bytes()
	type entries []struct{ Name, ID string }
	page := answers[struct {
		Streams, Basins entries
		Tokens          entries `json:"access_tokens"`
		More            bool    `json:"has_more"`
	}](q)[0]
	var got []string
	for _, e := range slices.Concat(page.Streams, page.Basins, page.Tokens) {
		got = append(got, cmp.Or(e.Name, e.ID))
	}
	if !slices.Equal(got, want[:min(len(want), l.Limit)]) || len(want) != l.Limit && page.More != (len(want) > l.Limit) {
		s.Fatalf("the list is %q, more: %v; the model has %q", got, page.More, want)
	}
	if absorbed != nil {
		var tails s2.TailList
		must(s, json.Unmarshal(body, &tails))
		q.checkTails(tails, l.Prefix, absorbed)
	}
}
