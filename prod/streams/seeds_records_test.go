package streams

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/internal/testkit/steptest"
	"nova/prod/api"
	"nova/prod/s2"
)

func requiresTimestamps(m *modelStream) bool { return *m.config.Timestamping.Mode == s2.ClientRequire }

// opens returns the stream of an append or a read, which that may create.
func (q *question) opens(op s2.Op) *modelStream {
	b, m := q.current()
	q.needs(q.at.Basin, q.at.Stream, op)
	var config s2.StreamConfig
	q.mayRecover()
	if q.rarely("with a configuration") {
		var text string
		text, config = q.drawSetting(true)
		q.header.Set(s2.StreamConfigHeader, text)
	}
	q.maySpoil(s2.StreamConfigHeader, "{", s2.CodeBadHeader)
	q.needsOpen(m.closedBy())
	reads := op == s2.OpRead || op == s2.OpCheckTail
	if !m.exists {
		next := b.newStream(config)
		q.needsBasin(b)
		q.creates(b, m, next)
		creates := (reads && b.config.CreateStreamOnRead) || (!reads && b.config.CreateStreamOnAppend)
		q.refuse(q.recovery != "" || !creates, s2.CodeStreamNotFound)
		q.mayRefuse(b.deleting, s2.CodeStreamNotFound) // Such a basin creates none.
		m = next
	}
	if op != s2.OpCheckTail {
		hasKey := m.encrypted != q.rarely("mistakes the cipher")
		if hasKey {
			q.header.Set(s2.EncryptionKeyHeader, (&s2.EncryptionKey{1}).Base64())
			q.maySpoil(s2.EncryptionKeyHeader, strings.Repeat("x", 100), s2.CodeBadHeader)
		}
		q.refuse(m.encrypted && !hasKey, s2.CodeBadHeader)
		q.refuse(!m.encrypted && hasKey && op == s2.OpAppend, s2.CodeBadHeader)
	}
	return m
}

func (s *seed) drawBodies() (bodies []string) {
	for range 1 + s.Below("further records", 3) {
		bodies = append(bodies, fmt.Sprint("r", s.appended.Add(1)))
	}
	if s.Below("long", 16) == 9 {
		bodies = []string{bodies[0] + strings.Repeat("x", 33<<10)}
	}
	return bodies
}

// appends sends an append for which the metastore may be so full.
func (q *question) appends(m *modelStream, bodies []string, percent int64) bool {
	b, _ := q.current()
	q.needsBasin(b)
	q.refuse(q.percent > percent, s2.CodeRateLimited)
	q.calm = b.deleting && !b.allKnow // A server that knows of no deletion goes on appending while it cannot read the basin.
	q.tookHold = func() bool {
		info, exists := q.stored()
		if !exists {
			return false
		}
		tail, _, err := q.session.TailWithoutLeader(q.Context(), info.ID)
		must(q, err)
		return tail.Next > m.end()
	}
	if !q.send() {
		return false
	}
	b.streams[q.at.Stream], m.records = m, append(m.records, bodies...)
	return true
}

func (s *seed) append() {
	op, percent := steptest.Pick(s.Case, "operation", s2.OpAppend, s2.OpAppend, s2.OpTrim), int64(core.RefuseAppends)
	q := s.ask("POST", "/streams/*/records", "")
	m, bodies := q.opens(op), s.drawBodies()
	start, first := m.end(), m.first
	var in s2.AppendInput
	for _, body := range bodies {
		in.Records = append(in.Records, text(body))
	}
	if op == s2.OpTrim {
		point := uint64(s.Below("before", len(m.records)+2))
		in.Records, bodies, first, percent = []s2.AppendRecord{trimRecord(point)}, []string{""}, max(first, point), core.RefuseTrims
		if point > start && s.rarely("skips") {
			q.header.Set(s2.SkipHeader, "2")
			q.needs(s.at.Basin, s.at.Stream, s2.OpAppend)
			in.MatchSeqNum, bodies, first, percent = &start, make([]string, 3), point+2, core.RefuseAppends
		}
	} else if s.rarely("conditional") {
		in.MatchSeqNum = new(start + uint64(s.Below("ahead", 2)))
		q.refuse(*in.MatchSeqNum != start, mismatch)
	}
	mayFence, mayTrim := q.token.allows("", "", s2.OpFence), q.token.allows("", "", s2.OpTrim)
	if op == s2.OpAppend && (!mayFence || !mayTrim) != s.rarely("mixed") { // A command that changes nothing, mostly a forbidden one.
		i, needed, command := s.Below("at", len(bodies)+1), s2.OpTrim, trimRecord(0)
		if !mayFence || mayTrim && s.either("a fence") {
			needed, command.Record = s2.OpFence, s2.Command{Name: s2.Fence}.Record()
		}
		q.needs(s.at.Basin, s.at.Stream, needed)
		in.Records, bodies = slices.Insert(in.Records, i, command), slices.Insert(bodies, i, "")
	}
	if s.either("dated") {
		for i := range in.Records {
			in.Records[i].Timestamp = new(uint64(1))
		}
	} else {
		q.refuse(requiresTimestamps(m), s2.CodeInvalid)
	}
	q.body = string(in.EncodeProto())
	q.header.Set("Content-Type", s2.Protobuf.ContentType())
	q.header.Set("Accept", s2.JSON.ContentType())
	if !q.appends(m, bodies, percent) {
		return
	}
	if q.succeeded() {
		ack := answers[s2.AppendAck](q)[0]
		s.same("the acknowledgement", []uint64{start, m.end(), m.end()}, []uint64{ack.Start.SeqNum, ack.End.SeqNum, ack.Tail.SeqNum})
	}
	for began := time.Now(); m.first != first && time.Since(began) < time.Minute; { // A trim takes effect when it is absorbed.
		time.Sleep(time.Second)
		info, _ := s.stored()
		m.first = info.First
	}
	s.same("the first record", first, m.first)
}

// heldSession is a session of appends that stays open during other requests.
type heldSession struct {
	api.Stream
	api.Appender
	at    api.Address
	model *modelStream
}

// useSession requires that a session follows the changes of its stream, and never reaches a successor.
func (s *seed) useSession() {
	for _, service := range s.services {
		if _, m := s.current(); s.held == nil && m.exists && s.percent == 0 {
			if open, err := service.Open(s.Context(), s.at, api.ToAppend); err == nil {
				s.held = &heldSession{open, open.Appender(s.Context()), s.at, m}
				if info, _ := s.stored(); open.ID() != fmt.Sprint(info.ID) { // The server has yet to notice the deletion.
					s.held.model = nil
				}
			}
		}
	}
	if s.held == nil {
		return
	}
	s.at = s.held.at
	b, m := s.current()
	body, ack := s.drawBodies()[0], s2.AppendAck{}
	promise, err := s.held.Add(s.Context(), &s2.AppendInput{Records: []s2.AppendRecord{text(body)}})
	if err == nil {
		ack, err = promise(s.Context())
	}
	refused := m != s.held.model || b.deleting || m.encrypted || requiresTimestamps(m) || m.closedBy() != "" || s.percent > core.RefuseAppends
	switch {
	case err == nil && !refused && ack.Start.SeqNum == m.end():
		m.records = append(m.records, body)
	case err != nil && !s2.Undecided(err) && (refused || s.faulty && said(err) == s2.CodeHotServer): // A fault may have moved the stream.
		s.held.Close()
		s.held = nil
	default:
		s.Fatalf("a session gets %+v, %v; the model refuses: %v, and ends at %d", ack, err, refused, m.end())
	}
}

// data returns the data records among so many from a number on, each after its number.
func (m *modelStream) data(from, count uint64) (lines []string) {
	for i := from; i < min(m.end(), from+count); i++ {
		if m.records[i] != "" {
			lines = append(lines, fmt.Sprint(i, " ", m.records[i]))
		}
	}
	return lines
}

func (s *seed) read() {
	b, _ := s.current()
	if s.rarely("only the tail") {
		q := s.ask("GET", "/streams/*/records/tail", "")
		if m := q.opens(s2.OpCheckTail); q.send() {
			b.streams[s.at.Stream] = m
			s.same("the tail", m.end(), answers[s2.Tail](q)[0].Tail.SeqNum)
		}
		return
	}
	q := s.ask("GET", "/streams/*/records?seq_num=", "")
	m := q.opens(s2.OpRead)
	from := uint64(s.Below("from", len(m.records)+2))
	q.target += fmt.Sprint(from)
	q.header.Set("Accept", s2.Lines.ContentType())
	q.maySpoil("S2-Format", "morse", s2.CodeBadHeader)
	q.refuse(from > m.end(), outOfRange)
	if !q.send() {
		return
	}
	b.streams[s.at.Stream] = m
	var got []string
	for _, r := range answers[struct {
		s2.Position
		Headers [][2]string
		Body    string
	}](q) {
		if len(r.Headers) == 0 {
			got = append(got, fmt.Sprint(r.SeqNum, " ", r.Body))
		}
	}
	s.same("the records", m.data(max(from, m.first), m.end()), got)
}
