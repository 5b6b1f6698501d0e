package api_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/internal/testkit/memory"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/prod/access"
	"nova/prod/access/tenant"
	"nova/prod/api"
	"nova/prod/api/encrypt"
	"nova/prod/budget"
	"nova/prod/roster"
	"nova/prod/s2"
)

// Clients append and read in every encoding, over HTTP/1 and HTTP/2, through two servers between which the streams
// move. Servers stop and run out of memory, their link and their service fail, tokens are revoked, and a tenant runs
// into its limits. At the end each client's answer is compared with what is stored, and nothing may be held.
func TestSeedsOfTheFront(t *testing.T) {
	coverage := steptest.Cover(t)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newSeed(c)
		// TestSeedsOfTheService has the resolver and the counted headers, and TestSeedsOfTheTokensFile the tokens.
		// The seeds of the whole program ask for stored bytes and erasures, which need real objects.
		steptest.Options(coverage, c, &s.servers[0].config, "Headers", "Tokens", "Location", "Storage")
		steptest.Options(coverage, c, &s.limits, "StreamsPerMinute", "StoredBytes") // TestSeedsOfTenants has these.
		watch := steptest.NewWatch(c, s.servers[0].lives[0], statistics...)
		c.Steps = 60
		if s.limits.BytesPerSecond == 0 {
			c.Recovery = 45 * time.Second // A client may pause for 27 s in all, and wait for memory.
		}
		c.Step("append", 5, s.append)
		c.Pauses(10, time.Millisecond, 30*time.Millisecond, 400*time.Millisecond, 1100*time.Millisecond, 4100*time.Millisecond)
		c.Step("read", 4, s.read)
		c.Step("list", 1, s.list)
		if s.limits.BytesPerSecond > 0 {
			c.Step("a crowd", 1, s.crowd)
		}
		s.isCalm = s.limits.BytesPerSecond == highRate || (s.limits.BytesPerSecond > 0 && s.either("calm")) // Only then can most delays be judged.
		if !s.isCalm {
			c.Step("move", 3, s.move)
		}
		c.Step("another stream", 1, func() { s.stream += "x" })
		c.Step("revoke", 1, s.revoke)
		if s.either("servers stop") {
			c.Step("stop", 2, s.stop)
		}
		if !s.isCalm && s.either("memory runs out") {
			c.Step("take memory", 2, s.takeMemory)
		}
		if !s.isCalm && s.either("faults") {
			c.Step("no leader", 1, s.loseLeader)
			c.FaultsIn(2, []string{"append", "read", "tail", "token", "dial"}, steptest.LostRequest, steptest.LostReply, steptest.SlowReply)
			c.Step("disturb the link", 3, s.disturbLink)
		}
		if s.limits.BytesPerSecond == highRate { // Its first crowds meet no debt, and nothing else that delays them.
			s.store.Latency, c.Steps = 0, 20
			for range 2 {
				c.Locked(s.crowd)
				time.Sleep(1100 * time.Millisecond)
			}
		}
		c.Run(s.sampleMemory)
		if s.limits.BytesPerSecond > 0 { // A body of lines may still wait, for a client that has left unnoticed.
			c.Locked(func() { s.revoked[s.token] = time.Now() })
		}
		time.Sleep(15 * time.Second)
		c.Locked(s.checkAnswers)
		for _, v := range s.servers {
			for _, state := range v.lives {
				watch.CheckAsNew(state)
			}
		}
	}))
}

// statistics may differ from those of a new front. A tenant's buckets and turns lapse at its next request.
var statistics = []string{
	"Roster", "unknownHeaders", "len(Accounts.byID)", "Accounts.idle", "Accounts.refused", "Use", "bucket",
	"account.id", "account.used", "account.turns", "account.stored", "account.unmeasured", "account.wanted",
}

// uncounted lets requests pass the code that counts them.
type uncounted struct{ api.Usage }

func (uncounted) Count(string, s2.Traffic)                 {}
func (uncounted) CountAppend(string, int64, time.Duration) {}
func (uncounted) CountFailure()                            {}

type seed struct {
	*steptest.Case
	store   *memory.Service
	servers [2]*seedServer
	clients [2]*http.Transport // of HTTP/1 and HTTP/2
	stars   *http.Transport
	key     *s2.EncryptionKey // nil: the streams are plain
	limits  api.TenantLimits

	stream, token string // that new clients use
	revoked       map[string]time.Time
	tails         map[string]int
	leader, moves int
	leaderAt      time.Time       // until when requests wait for one
	term          context.Context // ends with the next move
	endTerm       func()
	impaired      time.Time // until when a server stops, or lacks memory
	link          linkFault // for the next forwarded request
	piece         int       // the most bytes that the link delivers at once
	open          int       // streams
	calls         []*call
	writers       []*writer
	isCalm        bool        // only stops disturb the clients
	uploadsAt     time.Time   // when a crowd began its long bodies
	mayFillWindow bool        // over four of them have begun slowly and without a length, after which none can be refused
	lentAt        []time.Time // when appends held memory
}

type seedServer struct {
	config   api.Config
	listener *memstores.Listener
	handler  http.Handler
	lives    []*api.State
	stop     func()
	stops    []time.Time
}

const poolSize = 32 << 20

func (s *seed) either(label string) bool { return s.Below(label, 2) == 1 }
func (s *seed) rarely(label string) bool { return s.Below(label, 8) == 5 }

func (s *seed) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func newSeed(c *steptest.Case) *seed {
	s := &seed{Case: c, store: memory.New(), stream: "x", token: access.NewToken("t")}
	s.revoked, s.tails = map[string]time.Time{}, map[string]int{}
	s.term, s.endTerm = context.WithCancel(c.Context())
	s.store.Latency = steptest.Pick(c, "latency", 0, 50*time.Millisecond)
	s.piece, s.limits = steptest.Pick(c, "piece", 1<<20, 19), s.drawLimits()
	config := s2.BasinConfig{CreateStreamOnAppend: true, CreateStreamOnRead: true}
	if s.Below("encrypted", 3) == 2 {
		s.key, config.StreamCipher = &s2.EncryptionKey{1}, new(s2.AES256GCM)
	}
	_, _, err := s.store.EnsureBasin(c.Context(), basin, s2.EnsureBasin{Config: &config})
	s.must(err)
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		return s.servers[address[0]-'a'].listener.Dial(ctx, nil)
	}
	s.stars = api.StarTransport(nil).(*http.Transport)
	s.stars.DialContext = dial
	meta, domain := memstores.NewReliableTable(), steptest.Pick(c, "domain", "", "nova.invalid")
	for i, name := range []string{"a", "b"} {
		s.clients[i] = &http.Transport{DialContext: dial, Protocols: new(http.Protocols), DisableCompression: true}
		s.clients[i].ExpectContinueTimeout = time.Minute
		s.clients[i].MaxConnsPerHost = i // Concurrent first requests over HTTP/2 would each open their own.
		s.clients[i].Protocols.SetHTTP1(i == 0)
		s.clients[i].Protocols.SetUnencryptedHTTP2(i == 1)
		r := roster.New(roster.Config{ID: name, Meta: meta, Session: meta, Now: func() core.Ms { return 1 }})
		r.Join(c.Context(), func(m *roster.Process) { m.Name, m.URL = name, "http://"+name })
		s.servers[i] = s.serve(api.Config{
			Service: seedService{Service: s.store, seed: s, index: i}, Roster: r, Stars: s, Domain: domain, Usage: uncounted{}, Log: c.Logger(),
		})
	}
	time.Sleep(time.Millisecond)
	s.must(errors.Join(s.servers[0].config.Roster.Refresh(c.Context()), s.servers[1].config.Roster.Refresh(c.Context())))
	return s
}

func (s *seed) serve(c api.Config) *seedServer {
	v := &seedServer{config: c, listener: memstores.NewListener(nil)}
	for _, pool := range v.pools() {
		*pool = budget.NewPool(poolSize)
	}
	v.config.Tenants = &access.Tenants{}
	v.config.Tenants.Limit(s.Context(), s.limits, nil, nil)
	v.start()
	server := &http.Server{ErrorLog: slog.NewLogLogger(slog.DiscardHandler, 0)}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if p := recover(); p == any(http.ErrAbortHandler) {
				panic(p)
			} else if p != nil {
				s.Errorf("the handler panics: %v", p)
			}
		}()
		pause, _ := time.ParseDuration(r.Header.Get(slowHeader)) // Most clients have none.
		r.Header.Del(slowHeader)
		var now seedServer
		s.Locked(func() { now = *v })
		stops := func() bool { return r.ProtoMajor == 1 && now.config.Ending.Err() != nil }
		now.handler.ServeHTTP(&slowWriter{w, pause, r.Context(), stops}, r)
	})
	api.Speak(server)
	go func() { _ = server.Serve(v.listener) }()                  // It ends only by Close,
	context.AfterFunc(s.Context(), func() { _ = server.Close() }) // which cannot fail in memory.
	return v
}

func (v *seedServer) pools() []**budget.Pool {
	m := &v.config.Memory
	return []**budget.Pool{&m.Bodies, &m.Requests, &m.Answers, &m.Sessions, &m.ForwardedRequests, &m.ForwardedBodies}
}

func (v *seedServer) start() {
	v.config.Ending, v.stop = context.WithCancel(context.Background())
	handler, state := api.NewWithState(v.config, 5*time.Second)
	v.handler, v.lives = handler, append(v.lives, state)
}

func (s *seed) move() {
	s.endTerm()
	s.leader, s.moves = s.Below("to", 2), s.moves+1
	s.term, s.endTerm = context.WithCancel(s.Context())
}

func (s *seed) revoke() { s.revoked[s.token], s.token = time.Now(), access.NewToken("t") }

func (s *seed) loseLeader() {
	s.move()
	s.leaderAt = time.Now().Add(6 * time.Second)
	s.impair(7*time.Second, func() {})
	if s.either("the token is revoked meanwhile") {
		time.AfterFunc(400*time.Millisecond, func() { s.Locked(s.revoke) })
	}
}

func (s *seed) impair(d time.Duration, end func()) {
	if until := time.Now().Add(d); until.After(s.impaired) {
		s.impaired = until
	}
	s.Disturb()
	time.AfterFunc(d, func() { s.Locked(func() { s.Disturb(); end() }) })
}

func (s *seed) stop() {
	if v := s.servers[s.Below("server", 2)]; v.config.Ending.Err() == nil {
		v.stop()
		v.stops = append(v.stops, time.Now())
		s.impair(time.Second, v.start)
	}
}

// takeMemory empties one pool of each server for a while.
func (s *seed) takeMemory() {
	kind := s.Below("pool", 6)
	var loans []*budget.Reservation
	for _, v := range s.servers {
		pool := *v.pools()[kind]
		if all := pool.TryBorrow(context.Background(), 1, 0); all != nil {
			all.Resize(poolSize)
			loans = append(loans, all)
		}
		go func() { // This takes the reserve for small requests.
			for size := int64(64 << 10); size >= 4<<10; {
				loan, err := pool.BorrowSmall(budget.Within(context.Background(), time.Nanosecond), size)
				if err != nil {
					size /= 4
				}
				s.Locked(func() { loans = append(loans, loan) })
			}
		}()
	}
	s.impair(steptest.Pick(s.Case, "for", 14*time.Second, time.Second), func() {
		for _, loan := range loans {
			loan.Return()
		}
	})
}

func (s *seed) checkAnswers() {
	stored := map[string][]s2.SequencedRecord{}
	for name := range s.tails {
		stream, err := s.store.Open(s.Context(), api.Address{Basin: basin, Stream: name}, api.ToRead)
		s.must(err)
		_, _, err = stream.Read(s.Context(), 0, func(r s2.RawRecord) bool {
			if s.key != nil {
				r, err = encrypt.New(s.key, basin, name).Decrypt(r)
				s.must(err)
			}
			stored[name] = append(stored[name], r.Decode())
			return true
		})
		s.must(err)
	}
	for i, c := range s.calls {
		if err := errors.Join(c.checkEnd(), s.checkPlaces(c), c.judge(stored[c.stream])); err != nil {
			s.Errorf("client %d: %v\n%s %v %v ends after %v with: %v", i, err, c.Method, c.URL, c.Header, c.ended.Sub(c.began), c.err)
		}
	}
	s.checkHeldRefusals()
	if s.open != 0 {
		s.Errorf("at rest, %d streams are open", s.open)
	}
}

// call is one request of a client.
type call struct {
	*http.Request
	stream, token string
	version       int         // 0 for HTTP/1, and 1 for HTTP/2
	mistaken      bool        // it must be refused
	repeatable    bool        // a move must not show
	kind          tenant.Kind // as which it counts among the open requests
	patience      time.Duration
	judge         func(stored []s2.SequencedRecord) error

	began, ended, revoked time.Time
	answered              time.Time // the header has come
	tailBefore, tailAfter int
	moves                 int
	disturbed, limited    bool
	left                  bool // the client, without the end of its answer
	err                   error
}

func (s *seed) newCall(method string) *call {
	r, err := http.NewRequest(method, "http://"+steptest.Pick(s.Case, "server", "a", "b")+"/v1/streams/"+s.stream+"/records", nil)
	s.must(err)
	c := &call{Request: r, stream: s.stream, repeatable: true, began: time.Now(), tailBefore: s.tails[s.stream], patience: time.Minute}
	r.Header = http.Header{"S2-Basin": {basin}, "User-Agent": {steptest.Pick(s.Case, "agent", "s2-sdk", "curl")}}
	if limited := s.limits != (api.TenantLimits{}); s.either("a tenant") || (limited && s.either("a limited one")) {
		c.token, c.limited = s.token, limited
		r.Header.Set("Authorization", "Bearer "+s.token)
	}
	c.version = s.Below("HTTP/2", 2)
	if s.rarely("through a proxy") {
		r.Header.Set("X-Forwarded-For", "client")
	}
	if s.rarely("an unknown header") {
		r.Header.Set("S2-New", "1")
	}
	if s.rarely("impatient") {
		c.patience = steptest.Pick(s.Case, "patience", 10*time.Millisecond, 700*time.Millisecond)
	}
	c.mistaken = s.key != nil && s.rarely("without the key")
	if s.key != nil && !c.mistaken {
		r.Header.Set(s2.EncryptionKeyHeader, s.key.Base64())
	}
	if s.rarely("names a generation") {
		meant := steptest.Pick(s.Case, "generation", "2", "1", "3")
		r.Header.Set(s2.GenerationHeader, meant)
		c.mistaken = c.mistaken || meant != "2"
	}
	return c
}

// send has take read the answer, as far as it has come, and return the error in it.
func (s *seed) send(c *call, take func(answer *http.Response, body []byte) error) {
	version, moves := c.version, s.moves
	c.Header.Set("Test-Protocol", fmt.Sprint(version+1))
	s.calls = append(s.calls, c)
	s.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), c.patience)
		defer cancel()
		answer, err := s.clients[version].RoundTrip(c.WithContext(ctx))
		if err == nil {
			s.checkHeader(c, answer)
			body, broken := io.ReadAll(answer.Body)
			err = errors.Join(take(answer, body), broken)
			_ = answer.Body.Close() // It was read to its end.
			if answer.StatusCode != http.StatusOK && broken == nil {
				err = s2.DecodeError(answer.StatusCode, body)
			}
		}
		s.Lock()
		defer s.Unlock()
		c.err, c.ended, c.tailAfter, c.moves, c.revoked = err, time.Now(), s.tails[c.stream], s.moves-moves, s.revoked[c.token]
		c.disturbed, c.left = s.DisturbedSince(c.began) || !c.began.After(s.impaired), ctx.Err() != nil && c.patience < time.Minute
	})
}

// checkHeader requires what clients need to notice a proxy and a restore.
func (s *seed) checkHeader(c *call, answer *http.Response) {
	s.Lock()
	defer s.Unlock()
	c.answered = time.Now()
	h, isProxied := answer.Header, c.Header.Get("X-Forwarded-For") != ""
	lacksGeneration := h.Get("Nova-Stream-Id") != "" && !slices.Equal(h.Values(s2.GenerationHeader), []string{"2"})
	if (h.Get("Via") != "") != isProxied || lacksGeneration {
		s.Errorf("an answer must name its generation, and a proxy only if there is one: %v gets %d %v", c.Header, answer.StatusCode, h)
	}
}

// checkEnd requires a cause for every failure, and a refusal for every mistake.
func (c *call) checkEnd() error {
	refusal, answered := errors.AsType[*s2.Error](c.err)
	mayMove := c.moves > 0 && !c.repeatable || c.moves > 3
	switch {
	case c.err == nil && c.mistaken:
		return errors.New("a mistake is not refused")
	case c.err == nil || c.left || c.isOutOfRange(): // The read's judge takes the last.
	case c.disturbed && (!answered || refusal.Retryable()):
	case c.disturbed && refusal.Code == "" && slices.Contains(ownRefusals, refusal.Status):
	case !answered || refusal.Code == s2.CodeOther: // A refusal may break a connection on which bytes are unread.
		if !c.mistaken && !c.limited && !mayMove && c.revoked.IsZero() {
			return errors.New("no answer, without a fault")
		}
	case refusal.Status == http.StatusUnauthorized && !c.revoked.IsZero():
	case refusal.Status == http.StatusTooManyRequests && c.limited:
	case refusal.Status == http.StatusBadGateway && mayMove:
	case !c.mistaken || refusal.Retryable():
		return errors.New("a refusal without a cause")
	}
	return nil
}

// outlivesToken reports whether a record is too new for a client whose token was revoked.
func (c *call) outlivesToken(r *s2.SequencedRecord) bool {
	return !c.revoked.IsZero() && !c.disturbed && time.UnixMilli(int64(r.Timestamp)).Sub(c.revoked) > 1100*time.Millisecond
}

// messages returns those of a session's answer, and the error that ends it.
func messages(body []byte) (all [][]byte, _ error) {
	for rest := strings.NewReader(string(body)); rest.Len() > 0; {
		f, err := s2.ReadFrame(rest, nil)
		if err != nil {
			return all, io.ErrUnexpectedEOF
		}
		if f.Status != 0 {
			return all, s2.DecodeError(f.Status, f.Body)
		}
		all = append(all, f.Body)
	}
	return all, nil
}
