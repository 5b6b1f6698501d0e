package host

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"nova/core/keys"
	"nova/internal/testkit/bodies"
	"nova/prod/s2"
)

// themes are sequences of requests that chance would hardly produce. A seed runs some beside its other
// users, under the same faults and judges. A theme ends early if a fault fails one of its steps.
var themes = []func(u *user, topics []*topic){
	(*user).liveWithToken, (*user).liveWithFileToken, (*user).changeUnderASession, (*user).repeatCreates,
	(*user).useManyStreams, (*user).useOtherKeys, (*user).touchLimits, (*user).leaveStreamsEmpty,
	(*user).useGoClient, (*user).writeBeforeReading, (*user).useDeletedName,
}

func (u *user) require(holds bool, format string, args ...any) {
	if !holds {
		u.r.s.blame(fmt.Sprintf(format, args...))
	}
}

// createTopic creates a stream, which the run will read back.
func (u *user) createTopic(t *topic, s settings) (created bool) {
	u.r.s.locked(func() { u.r.added = append(u.r.added, t) })
	return u.createStream(t.in(), t.name, s) == nil
}

// streamOf returns the id of a topic's stream, or 0.
func (r *run) streamOf(t *topic) (id uint64) {
	r.s.locked(func() { id = r.told.idOf(t) })
	return id
}

// openAppend is an append session whose user waits for each acknowledgement.
type openAppend struct {
	*exchange
	frames io.Writer
}

func (u *user) openSession(t *topic) openAppend {
	body, frames := io.Pipe()
	q := u.appendTo(t, "Content-Type", s2.Session.ContentType())
	q.body, q.patience = body, time.Minute
	return openAppend{u.send(q), frames}
}

func (s openAppend) add(b *sentBatch) error {
	if s.err != nil {
		return s.err
	}
	frame := s.user.frameOf(b)
	go func() { _, _ = s.frames.Write(frame) }() // The acknowledgement is judged.
	var ack s2.AppendAck
	message, err := nextMessage(s.body)
	if err == nil {
		ack, err = s2.DecodeAppendAck(message)
	}
	s.err = err
	s.judgeAppend(b, ack, err)
	return err
}

// changeUnderASession changes how a stream takes timestamps while a session stays open.
func (u *user) changeUnderASession([]*topic) {
	t := &topic{name: "changing", stamped: true}
	if !u.createTopic(t, settings{}) {
		return
	}
	s := u.openSession(t)
	defer s.close()
	for range 3 {
		u.configure(http.MethodPatch, basin, t.name, pick(u.rng, settings{stampMode: pick(u.rng, stampModes...)}, settings{uncapped: pick(u.rng, "true", "null")}))
		time.Sleep((followsWithin + 1) * time.Millisecond)
		past, future := s2.AppendRecord{Timestamp: new(uint64(now() - 300))}, s2.AppendRecord{Timestamp: new(uint64(now() + 300))}
		if b := u.batchOf(past, future); u.oneIn(3) {
			u.sendBatch(t, b, nil)
		} else if s.add(b) != nil {
			return
		}
	}
}

// repeatCreates requires that a create is recognised by its request token and its configuration.
func (u *user) repeatCreates([]*topic) {
	for _, kind := range [][2]string{{"stream", uncapped}, {"basin", onRead}} {
		create := func(token, value string) *exchange {
			body := fmt.Sprintf(`{%q:"repeated","config":%s}`, kind[0], settings{kind[1]: value}.json())
			return call[nothing](u, request{method: http.MethodPost, path: "/" + kind[0] + "s", header: []string{"S2-Request-Token", token}}, body, nil)
		}
		if create("one", "true").err == nil {
			again := create("one", "true")
			again.expect(func(*ledger, window) bool { return again.header.Get("S2-Provision-Result") == "noop" })
			create("one", "false").expectRefusal(s2.CodeExists)
			create(pick(u.rng, "", "two"), "true").expectRefusal(s2.CodeExists)
		}
	}
}

// useManyStreams creates, uses and lists many streams at once, and may then delete their basin.
func (u *user) useManyStreams([]*topic) {
	const in = "many-streams"
	config := settings{onAppend: "true"}
	if u.r.shape.encrypted {
		config[streamCipher] = aesGCM
	}
	if u.configureBasin(http.MethodPut, in, config) != nil {
		return
	}
	var all sync.WaitGroup
	topics := make([]*topic, pick(u.rng, 10, 10, 20, 70))
	for i := range topics {
		t, v := &topic{basin: in, name: fmt.Sprint("s", i), stamped: true}, u.as(u.credential)
		topics[i] = t
		all.Go(func() {
			if i%8 == 0 {
				v.createTopic(t, settings{})
			}
			v.appendBatch(t)
			v.tail(t, nil)
			pick(v.rng, v.look, v.appendBatch)(t)
		})
	}
	all.Wait()
	u.listStreams(in)
	s := u.openSession(topics[8])
	defer s.close()
	leader := u.r.leaders(topics[9:10])[0]
	star := u.anyStar()
	if i := slices.IndexFunc(u.r.stars, func(n *node) bool { return n.name == leader }); i >= 0 && u.oneIn(2) {
		star = u.r.stars[i]
	}
	deleter := star.p.Load()
	u.sendBatch(topics[9], u.plainBatch(1, 1), star) // For a second, the star need not read the stream's rows.
	if u.oneIn(3) || s.add(u.plainBatch(1, 1)) != nil || u.deleteBasin(in, star) != nil {
		return
	}
	deleted := time.Now()
	if u.r.shape.weather == stormy && len(u.r.shape.disasters) == 0 && u.oneIn(2) {
		deleter.cutOff(pick(u.rng, briefAftermath, 3*briefAftermath)) // The read of the basin fails, and the star could still acknowledge.
	}
	b := u.plainBatch(1, 1)
	u.sendBatch(topics[9], b, star)
	u.require(!u.r.isAcknowledgedBy(deleter, b), "the star that has deleted a basin takes an append to it")
	time.Sleep(followsWithin * time.Millisecond)
	if b = u.plainBatch(1, 1); s.add(b) == nil {
		unaware := !u.r.isAcknowledgedBy(deleter, b) && u.r.net.excuses(oldSettings, since(deleted), (*injection).delaysStars)
		u.require(unaware, "a session appends a second after the deletion of its basin")
	}
	if u.r.net.allows(noBasinRemoval, u.r.shape.weather != calm) {
		return
	}
	u.r.eventually("a deleted basin is gone", func() bool { return len(u.r.rowsUnder(keys.Basin(in))) == 0 })
	u.require(len(u.r.rowsUnder(keys.Name(in, ""))) == 0, "streams have outlived their basin")
}

// isAcknowledgedBy reports whether a batch is acknowledged, and only the stars of one process have written it.
func (r *run) isAcknowledgedBy(p *process, b *sentBatch) (is bool) {
	byAnother := func(at place) bool { return nodeOf(at.chain.star) != p.node.name }
	r.s.locked(func() {
		is = b.fate == acknowledged && p.node.p.Load() == p && !slices.ContainsFunc(b.places, byAnother)
	})
	return is
}

// useDeletedName deletes a stream that all stars know, in a basin that creates streams on use. The next use, at once
// or when all stars must have noticed, gets a new one.
func (u *user) useDeletedName([]*topic) {
	t, config := &topic{basin: "created-on-use", name: "s", stamped: true}, settings{onAppend: "true", onRead: "true"}
	if u.r.shape.encrypted {
		config[streamCipher] = aesGCM
	}
	if u.configureBasin(http.MethodPut, t.basin, config) != nil {
		return
	}
	for range 2 {
		for _, star := range u.r.stars {
			u.sendBatch(t, u.plainBatch(1, 1), star)
		}
		u.deleteStream(t.basin, t.name)
		time.Sleep(pick[time.Duration](u.rng, 0, followsWithin) * time.Millisecond)
		pick(u.rng, u.look, u.appendBatch)(t)
	}
}

// useOtherKeys comes to an encrypted stream without its key, and to a plain one with a key.
func (u *user) useOtherKeys([]*topic) {
	t := &topic{basin: "encrypted", name: "s"}
	if u.configureBasin(http.MethodPut, t.basin, settings{streamCipher: aesGCM}) != nil || !u.createTopic(t, settings{}) ||
		u.sendBatch(t, u.plainBatch(2, 10), nil).err != nil {
		return
	}
	_ = u.configureBasin(http.MethodPut, t.basin, settings{})                               // The basin keeps its cipher.
	errRemoval := u.configureBasin(http.MethodPut, t.basin, settings{streamCipher: "null"}) // The stream keeps its own.
	u.configure(http.MethodPut, t.basin, t.name, settings{uncapped: "true"})
	other := usersKey
	other[pick(u.rng, 0, 16, 31)]++
	read := func(key string) *exchange {
		return call[nothing](u, request{method: http.MethodGet, path: "/streams/s/records?seq_num=0", basin: t.basin, header: []string{s2.EncryptionKeyHeader, key}}, "", nil)
	}
	u.look(t)
	read(other.Base64()).expectRefusal(s2.CodeDecryptionFailed)
	for _, key := range []string{"", usersKey.Base64()[:24]} {
		read(key).expectRefusal(s2.CodeBadHeader)
		q := u.appendTo(t, s2.EncryptionKeyHeader, key, "Content-Type", pick(u.rng, s2.JSON, s2.Text).ContentType())
		call[nothing](u, q, `{"records":[{}]}`, nil).expectRefusal(s2.CodeBadHeader)
	}
	u.append(t)
	if plain := (&topic{basin: t.basin, name: "plain"}); errRemoval == nil && u.createStream(plain.basin, plain.name, settings{}) == nil { // No later user may append to it.
		q := u.appendTo(plain, s2.EncryptionKeyHeader, usersKey.Base64(), "Content-Type", pick(u.rng, s2.JSON, s2.Text).ContentType())
		call[nothing](u, q, `{"records":[{}]}`, nil).expectRefusal(s2.CodeBadHeader)
	}
}

// touchLimits appends the largest batches that are allowed, and some just beyond.
func (u *user) touchLimits([]*topic) {
	t := &topic{name: strings.Repeat("é", 256)}
	if !u.r.shape.bulk || !u.createTopic(t, settings{}) {
		return
	}
	sized := func(metered int) *sentBatch {
		b := u.plainBatch(pick(u.rng, 1, 3), 1)
		b.Records[0].Headers = []s2.Header{{Name: []byte("n"), Value: []byte("v")}}
		for _, r := range b.Records {
			metered -= meteredSize(r.Record)
		}
		filling := strings.Repeat("x", metered)
		if b.id%2 == 0 { // The largest batches are stored in both forms.
			filling = bodies.NumberedText(b.id, metered)
		}
		b.Records[0].Body = append(b.Records[0].Body, filling...)
		return b
	}
	fence := func(n int) *sentBatch {
		return u.batchOf(s2.AppendRecord{}, s2.AppendRecord{Record: s2.Command{Name: s2.Fence, Token: strings.Repeat("f", n)}.Record()})
	}
	for _, b := range []*sentBatch{u.plainBatch(1000, 1), fence(36), sized(pick(u.rng, 70<<10, 300<<10, 1<<20))} {
		u.sendBatch(t, b, nil)
		u.look(t)
	}
	for _, b := range []*sentBatch{u.plainBatch(1001, 1), sized(1<<20 + 1)} {
		call[nothing](u, u.appendTo(t, "Content-Type", s2.Protobuf.ContentType()), string(b.EncodeProto()), nil).expectRefusal(s2.CodeInvalid)
	}
	u.appendManyLines(t, pick(u.rng, 3, 1100))
	u.read(t, nil, s2.Read{From: s2.FromSeqNum, Wait: new(time.Duration(0))}, u.anyMedia())
}

// leaveStreamsEmpty requires that delete-on-empty takes an unused stream within 15 s, and spares one
// with a session or a follower, who gets heartbeats meanwhile.
func (u *user) leaveStreamsEmpty([]*topic) {
	if u.r.net.allows(noDeleteOnEmpty, u.r.shape.weather != calm) {
		return
	}
	unused, written, followed := &topic{name: "unused"}, &topic{name: "written"}, &topic{name: "followed"}
	for _, t := range []*topic{unused, written, followed} {
		u.createTopic(t, settings{emptyAge: "1", retention: keepFor(1)})
	}
	if u.oneIn(2) {
		u.sendBatch(unused, u.plainBatch(1, 1), nil)
	}
	s := u.openSession(written)
	defer s.close()
	d := u.read(followed, nil, s2.Read{Wait: new(17 * time.Second)}, pick(u.rng, s2.Events, s2.Session))
	u.require(d.err == nil && len(d.tails) > 1, "the follower of an empty stream has got %d heartbeats, and %v", len(d.tails), d.err)
	u.require(s.add(u.plainBatch(1, 1)) == nil, "an open session has not kept its empty stream")
	u.require(u.r.streamOf(unused) == 0, "an empty stream is not deleted within 15 s")
	u.deleteStream(basin, written.name)
	u.deleteStream(basin, followed.name)
}
