package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"time"

	"nova/core"
	"nova/core/law"
	"nova/prod/client"
	"nova/prod/s2"
)

// basin is that of a run's streams.
const basin = client.DefaultBasin

// stream is one stream of a run. When it is deleted, another takes its place.
type stream struct {
	mu     sync.Mutex
	number int
	life   int
	class  core.Class
	maxAge time.Duration
	id     uint64 // 0: it does not stand
	name   string
	busy   bool // somebody makes it, or deletes it: no lock is held while a request is on its way
}

// take has one client make or delete the stream; false: another is at it.
func (s *stream) take() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	was := s.busy
	s.busy = true
	return !was
}

// give ends what take began; id 0: no stream stands.
func (s *stream) give(id uint64, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy, s.id, s.name = false, id, name
}

func (s *stream) now() (id uint64, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.id, s.name
}

// user is one client of the cluster, at work until its time is over.
type user struct {
	r    *run
	name string
	rng  *rand.Rand
	at   *node // the star that it asks first
	c    *client.Client
	over *http.Transport
	n    int // what it has asked for
}

func (r *run) user(number int, name string) *user {
	u := &user{r: r, name: name, rng: rand.New(rand.NewPCG(r.seed, uint64(100+number)))}
	first := u.rng.IntN(len(r.stars))
	u.at = r.stars[first]
	u.c, u.over = r.client(u.at, r.stars[(first+1)%len(r.stars)])
	return u
}

func (u *user) done() { u.over.CloseIdleConnections() }

// patience is how long a client waits for an answer; now and then it has none.
func (u *user) patience(ctx context.Context) (context.Context, context.CancelFunc) {
	if u.r.net.faulty.Load() && u.rng.IntN(25) == 0 {
		u.r.net.struck(clientLeft)
		return context.WithTimeout(ctx, time.Duration(1+u.rng.IntN(60))*time.Millisecond)
	}
	return context.WithTimeout(ctx, 8*time.Second)
}

// isCode reports whether a star has answered with a code.
func isCode(err error, code s2.Code) bool {
	var coded *s2.Error
	return errors.As(err, &coded) && coded.Code == code
}

// create makes a stream where none stands.
func (u *user) create(ctx context.Context, s *stream) {
	if !s.take() {
		return
	}
	id, name := s.now()
	defer func() { s.give(id, name) }()
	if id != 0 {
		return
	}
	if name == "" {
		s.life++
		name = fmt.Sprintf("s%d.%d", s.number, s.life)
	}
	ctx, cancel := context.WithTimeout(ctx, 8*time.Second)
	defer cancel()
	class := s2.StorageClass(s.class.String())
	err := u.c.Stream(basin, name).Create(ctx, s2.StreamConfig{StorageClass: &class, RetentionPolicy: &s2.RetentionPolicy{AgeSecs: uint64(s.maxAge / time.Second)}})
	if err != nil && !isCode(err, s2.CodeExists) { // An earlier request may have made it whose answer was lost.
		return
	}
	u.r.s.mu.Lock()
	defer u.r.s.mu.Unlock()
	if id = u.r.told.id(name); id == 0 {
		u.r.s.say(fmt.Sprintf("stream %s was created, its client was told (%v), and there is none", name, err))
	}
	u.r.told.stream(id).created = true
}

// append appends some records, and holds the answer to the world.
func (u *user) append(ctx context.Context, s *stream) {
	id, name := s.now()
	if id == 0 {
		u.create(ctx, s)
		return
	}
	u.n++
	count, size := 1+u.rng.IntN(4), 20+u.rng.IntN(300)
	how := (*user).appendBatch
	switch u.rng.IntN(12) {
	case 0:
		count, size = 2+u.rng.IntN(20), 1+u.rng.IntN(3000)
	case 1:
		count, how = 5+u.rng.IntN(20), (*user).appendLive
	case 2:
		how = (*user).appendBadLine
	}
	texts := make([]string, count)
	for i := range texts {
		texts[i] = text(fmt.Sprintf("%s %d.%d", u.name, u.n, i), size)
	}
	u.r.s.mu.Lock()
	u.r.told.sends(id, texts)
	u.r.s.mu.Unlock()
	ctx, cancel := u.patience(ctx)
	defer cancel()
	a, err := how(u, ctx, name, texts)
	u.r.s.mu.Lock()
	u.r.told.appended(id, texts, a, err)
	u.r.s.mu.Unlock()
	if isCode(err, s2.CodeStreamNotFound) && s.take() {
		stands, as := s.now()
		if stands == id { // whoever deleted it had no answer
			stands, as = 0, ""
		}
		s.give(stands, as)
	}
	u.r.count(err, uint64(count), a.records)
}

// appendBatch appends records together.
func (u *user) appendBatch(ctx context.Context, name string, texts []string) (appendAnswer, error) {
	ack, err := u.c.Stream(basin, name).Append(ctx, batch(texts...))
	return answerOf(uint64(len(texts)), ack, err), err
}

func batch(texts ...string) (b client.Batch) {
	for _, t := range texts {
		b.Records = append(b.Records, client.Text(t))
	}
	return b
}

// answerOf is what a client knows of a batch.
func answerOf(records uint64, ack s2.AppendAck, err error) appendAnswer {
	switch {
	case err == nil:
		return appendAnswer{records: records, first: ack.Start.SeqNum, end: ack.End.SeqNum}
	case errors.Is(err, client.ErrUndecided), s2.Undecided(err):
		return appendAnswer{unsure: records}
	}
	return appendAnswer{}
}

// appendLive appends as somebody does who makes his records one at a time.
func (u *user) appendLive(ctx context.Context, name string, texts []string) (appendAnswer, error) {
	pause := time.Duration(10+u.rng.IntN(150)) * time.Millisecond
	w := u.c.Stream(basin, name).Writer(ctx)
	for _, t := range texts {
		if w.Add(client.Text(t)) != nil {
			break
		}
		time.Sleep(pause)
	}
	err := w.Close()
	p := w.Progress()
	return appendAnswer{records: p.Records, unsure: p.Undecided, first: p.First.SeqNum, end: p.End.SeqNum}, err
}

// appendBadLine appends lines as somebody does with curl. One of them is no record.
func (u *user) appendBadLine(ctx context.Context, name string, texts []string) (appendAnswer, error) {
	lines := make([]string, len(texts))
	for i := range lines {
		lines[i] = `{"body":"` + texts[i] + `"}`
	}
	lines[u.rng.IntN(len(lines))] = `{"nothing":1}`
	a, err := u.appendLines(ctx, name, strings.Join(lines, "\n"))
	if err == nil {
		u.r.s.blame("a line that is no record was taken")
	}
	return a, err
}

// appendLines appends lines of JSON, without the Go client.
func (u *user) appendLines(ctx context.Context, name, lines string) (appendAnswer, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+u.at.name+"/v1/streams/"+name+"/records", strings.NewReader(lines))
	if err != nil {
		return appendAnswer{}, err
	}
	r.Header.Set("S2-Basin", basin)
	r.Header.Set("Content-Type", s2.Lines.ContentType())
	nobodyKnows := appendAnswer{unsure: uint64(1 + strings.Count(lines, "\n"))}
	answer, err := u.over.RoundTrip(r)
	if err != nil {
		return nobodyKnows, err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		return nobodyKnows, err
	}
	var told struct {
		Start, End s2.Position
		Records    *uint64 // nil: the answer is not about lines
		Undecided  uint64
	}
	if err := json.Unmarshal(body, &told); err != nil {
		return nobodyKnows, err
	}
	if answer.StatusCode != http.StatusOK {
		err = s2.DecodeError(answer.StatusCode, body)
	}
	if told.Records == nil {
		return answerOf(nobodyKnows.unsure, s2.AppendAck{}, err), err
	}
	return appendAnswer{records: *told.Records, unsure: told.Undecided, first: told.Start.SeqNum, end: told.End.SeqNum}, err
}

// read reads some of a stream, and holds what comes to the world.
func (u *user) read(ctx context.Context, s *stream) {
	id, name := s.now()
	if id == 0 {
		return
	}
	u.r.s.mu.Lock()
	end, mark := u.r.told.bounds(id)
	from, limit := mark, uint64(0)
	if u.rng.IntN(3) == 0 && end > 0 {
		from, limit = u.rng.Uint64N(end), 1+u.rng.Uint64N(20)
	}
	u.r.s.mu.Unlock()
	ctx, cancel := u.patience(ctx)
	defer cancel()
	_, _ = u.r.readHeld(ctx, u.c, id, name, from, limit)
}

// readHeld reads a stream, at most limit records (0: all), and holds what comes to the world.
func (r *run) readHeld(ctx context.Context, c *client.Client, id uint64, name string, from, limit uint64) (*read, error) {
	r.s.mu.Lock()
	d := r.told.reads(id, from, limit)
	r.s.mu.Unlock()
	options := []client.ReadOption{client.From(from)}
	if limit > 0 {
		options = append(options, client.Count(limit))
	}
	var failed error
	for rec, err := range c.Stream(basin, name).Read(ctx, options...) {
		if failed = err; err == nil {
			r.s.mu.Lock()
			r.told.got(d, &rec)
			r.s.mu.Unlock()
		}
	}
	r.s.mu.Lock()
	defer r.s.mu.Unlock()
	r.told.ended(d, failed)
	return d, failed
}

// operate trims a stream, or deletes it.
func (u *user) operate(ctx context.Context, s *stream) {
	id, name := s.now()
	if id == 0 {
		u.create(ctx, s)
		return
	}
	ctx, cancel := u.patience(ctx)
	defer cancel()
	u.r.s.mu.Lock()
	end, _ := u.r.told.bounds(id)
	to := u.rng.Uint64N(end + 1)
	gone := u.rng.IntN(4) == 0
	u.r.told.asks(law.Ask{Stream: id, Trim: to, Delete: gone})
	u.r.s.mu.Unlock()
	if !gone {
		if u.c.Stream(basin, name).Trim(ctx, to) == nil {
			u.r.s.mu.Lock()
			u.r.told.trimmed(id, to)
			u.r.s.mu.Unlock()
		}
		return
	}
	if !s.take() {
		return
	}
	defer func() { s.give(id, name) }()
	err := u.c.Stream(basin, name).Delete(ctx)
	if err != nil && !isCode(err, s2.CodeStreamNotFound) {
		return // it is tried again, some time
	}
	u.r.s.mu.Lock()
	if u.r.told.stream(id).deleted = true; u.r.told.lives(id) {
		u.r.s.say(fmt.Sprintf("stream %d was deleted, its client was told, and it stands", id))
	}
	u.r.s.mu.Unlock()
	id, name = 0, ""
}

// work does one thing after another until ctx ends. What is under way then is ended
// by its own time.
func (u *user) work(until context.Context, pause time.Duration, do func()) {
	for until.Err() == nil {
		do()
		time.Sleep(time.Duration(u.rng.Int64N(int64(2 * pause))))
	}
	u.done()
}

// count adds what became of an append to the run's account.
func (r *run) count(err error, sent, in uint64) {
	r.sent.Add(int64(sent))
	r.in.Add(int64(in))
	if err != nil {
		r.failed.Add(1)
	}
}
