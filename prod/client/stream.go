package client

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"slices"

	"nova/prod/client/foreign"
	"nova/prod/s2"
)

// DefaultBasin is a basin that every cluster has.
const DefaultBasin = "nova-default"

// Record is a record on its way into a stream.
type Record = s2.AppendRecord

// Text makes a record of a text.
func Text(body string) Record { return Bytes([]byte(body)) }

// Bytes makes a record of bytes. They must not change afterwards.
func Bytes(body []byte) Record { return Record{Record: s2.Record{Body: body}} }

// Moved refuses an append whose records would not get the expected sequence number.
type Moved = s2.SeqNumMismatch

// Fenced refuses an append whose fencing token is not the stream's.
type Fenced = s2.FencingTokenMismatch

// ErrUndecided says that records may be in the stream, or come in yet.
var ErrUndecided = errors.New("it is not known whether the records are in the stream")

// Stream is a stream by its name. Whether there is one shows when it is used.
type Stream struct {
	c           *Client
	basin, name string
	noKey       bool // see WithoutKey
}

// Stream names a stream.
func (c *Client) Stream(basin, name string) *Stream { return &Stream{c: c, basin: basin, name: name} }

func (s *Stream) path() string { return "/streams/" + url.PathEscape(s.name) }

// call asks for something in JSON, and decodes the answer.
func (c *Client) call(ctx context.Context, r *request, ask, answer any) (*http.Response, error) {
	if ask != nil {
		var err error
		if r.body, err = json.Marshal(ask); err != nil {
			return nil, err
		}
		r.fields = append(r.fields, "Content-Type", s2.JSON.ContentType())
	}
	got, body, err := c.do(ctx, r)
	if err == nil && answer != nil {
		if err = json.Unmarshal(body, answer); err != nil {
			err = fmt.Errorf("the answer to %s %s: %w", r.method, r.path, err)
		}
	}
	return got, err
}

// Create creates the stream. What config does not say the basin says.
func (s *Stream) Create(ctx context.Context, config s2.StreamConfig) error {
	return s.CreateWithCipher(ctx, config, "")
}

// CreateWithCipher is Create with another cipher than the basin's; see s2.CreateStream. A server that is
// no Nova may ignore it.
func (s *Stream) CreateWithCipher(ctx context.Context, config s2.StreamConfig, cipher string) error {
	r := &request{method: "POST", path: "/streams", basin: s.basin, repeatable: true, fields: []string{"S2-Request-Token", rand.Text()}, want: created}
	_, err := s.c.call(ctx, r, s2.CreateStream{Stream: s.name, Config: &config, Cipher: cipher}, nil)
	return err
}

// Config returns the stream's whole configuration.
func (s *Stream) Config(ctx context.Context) (config s2.StreamConfig, err error) {
	_, err = s.c.call(ctx, &request{method: "GET", path: s.path(), basin: s.basin, repeatable: true, want: streamConfig}, nil, &config)
	return config, err
}

// Configure changes the stream's configuration, and returns the new one.
func (s *Stream) Configure(ctx context.Context, p s2.StreamPatch) (config s2.StreamConfig, err error) {
	_, err = s.c.call(ctx, &request{method: "PATCH", path: s.path(), basin: s.basin, repeatable: true, want: streamConfig}, p, &config)
	return config, err
}

// Tail returns where the stream ends: the sequence number that its next record gets, and the
// timestamp of its last one.
func (s *Stream) Tail(ctx context.Context) (s2.Position, error) {
	tail, _, err := s.tail(ctx)
	return tail, err
}

func (s *Stream) tail(ctx context.Context, fields ...string) (tail s2.Position, id string, err error) {
	var t s2.Tail
	r := &request{method: "GET", path: s.path() + "/records/tail", basin: s.basin, repeatable: true, fields: fields, want: hasTail}
	answer, err := s.c.call(ctx, r, nil, &t)
	if err == nil {
		id = answer.Header.Get("Nova-Stream-Id")
	}
	return t.Tail, id, err
}

// Delete deletes the stream. The name is free at once. A successor of the same name is left
// alone: the request names the stream's id or, if the token may not read that, is not sent again
// after a lost answer.
func (s *Stream) Delete(ctx context.Context) error {
	r := s.deleteRequest()
	var id string
	_, err := s.Config(ctx) // Asking for the tail may create a stream.
	if err == nil {
		_, id, err = s.tail(ctx, s2.RecoveryHeader, s2.AnyRecovery) // A closed stream can be deleted too.
	}
	if err == nil {
		r.repeatable, r.fields = true, []string{"If-Match", id}
	} else if !s2.HasCode(err, s2.CodePermissionDenied) {
		return err
	}
	_, err = s.c.call(ctx, r, nil, nil)
	return err
}

func (s *Stream) deleteRequest() *request {
	r := &request{method: "DELETE", path: s.path(), basin: s.basin, want: deleted}
	r.isGone = func(ctx context.Context) bool {
		return lacks(s.c.Streams(ctx, s.basin, s.name), func(i s2.StreamInfo) bool { return i.Name == s.name && i.DeletedAt == nil })
	}
	return r
}

// AppendNothing returns the tail to a token that may append, trim or fence. Like any append, it
// creates a missing stream if the basin says so. It also tests the client's key against the stream's
// last record: see OnWarning.
func (s *Stream) AppendNothing(ctx context.Context) (s2.Position, error) {
	var ack s2.LinesAck
	r := &request{method: "POST", path: s.path() + "/records", basin: s.basin, noKey: s.noKey, repeatable: true, fields: []string{"Content-Type", s2.Text.ContentType()}, want: hasTail}
	_, err := s.c.call(ctx, r, nil, &ack)
	return ack.Tail, err
}

// Trim drops the records below a sequence number, soon. The trim is itself a record.
func (s *Stream) Trim(ctx context.Context, first uint64) error {
	_, err := s.Command(ctx, s2.Command{Name: s2.Trim, First: first}, nil)
	return err
}

// Command appends a trim or a fence, if token is nil or the stream's fencing token. Unless the stream
// goes by arrival, the record gets the timestamp of the one before it: the time of day would become
// the earliest timestamp of all later records.
func (s *Stream) Command(ctx context.Context, command s2.Command, token *string) (s2.AppendAck, error) {
	record := Record{Record: command.Record(), Timestamp: new(uint64(0))} // A star raises it to the tail's.
	in := &s2.AppendInput{Records: []Record{record}, FencingToken: token}
	if err := in.Check(); err != nil {
		return s2.AppendAck{}, err
	}
	return s.append(ctx, in, command.Name == s2.Trim) // A repeated fence could undo another's.
}

// Streams lists the streams of a basin whose names have a prefix.
func (c *Client) Streams(ctx context.Context, basin, prefix string) iter.Seq2[s2.StreamInfo, error] {
	return list(ctx, c, "/streams", basin, prefix, openStreamList, nameOfStream)
}

// Batch is records that are appended whole or not at all.
type Batch struct {
	Records []Record
	Match   *uint64 // what the first one's sequence number must be; nil: any
	Token   *string // what the stream's fencing token must be; nil: any
	Skip    uint32  // see s2.SkipHeader
}

// At is an expected sequence number.
func At(seqNum uint64) *uint64 { return &seqNum }

// Append appends a batch. The error is *Moved or *Fenced if a condition does not hold. With an
// expected sequence number, an append whose answer was lost is sent again.
func (s *Stream) Append(ctx context.Context, b Batch) (s2.AppendAck, error) {
	in := &s2.AppendInput{Records: b.Records, MatchSeqNum: b.Match, FencingToken: b.Token, Skip: b.Skip}
	if err := in.Check(); err != nil {
		return s2.AppendAck{}, err
	}
	if b.Match == nil {
		return s.append(ctx, in, false)
	}
	for a := (attempts{c: s.c}); ; {
		ack, err := s.append(ctx, in, false)
		var moved *Moved
		switch {
		case err == nil:
			return ack, nil
		case (a.count > 0 || isUndecided(err)) && errors.As(err, &moved) && moved.Next > *b.Match:
			// An earlier attempt may have moved the stream. If the same records stand there, they
			// may be this client's, or those of another who wanted the same.
			if same, bad := s.stands(ctx, in); same || bad != nil {
				return ack, fmt.Errorf("%w: %w", ErrUndecided, err)
			}
			return ack, moved
		case errors.Is(err, ErrUndecided):
		case a.count > 0: // This attempt was refused, and an earlier one may be in.
			return ack, fmt.Errorf("%w: %w", ErrUndecided, err)
		default:
			return ack, err
		}
		if err = a.again(ctx, err); err != nil {
			return ack, err
		}
	}
}

func (s *Stream) append(ctx context.Context, in *s2.AppendInput, repeatable bool) (s2.AppendAck, error) {
	r := s.appendRequest(in)
	r.repeatable = repeatable
	answer, body, err := s.c.do(ctx, r)
	if err != nil {
		return s2.AppendAck{}, err
	}
	return decodeAck(answer, body, in)
}

func (s *Stream) appendRequest(in *s2.AppendInput) *request {
	proto := s2.Protobuf.ContentType()
	r := &request{
		method: "POST", path: s.path() + "/records", basin: s.basin, noKey: s.noKey, body: in.EncodeProto(), conditional: in.MatchSeqNum != nil,
		fields: []string{"Content-Type", proto, "Accept", proto}, want: success{media: s2.Protobuf},
	}
	if in.Skip > 0 {
		r.fields = append(r.fields, s2.SkipHeader, fmt.Sprint(in.Skip))
	}
	return r
}

// decodeAck refuses an acknowledgement that is not that of the batch. An empty body is a valid message.
func decodeAck(answer *http.Response, body []byte, in *s2.AppendInput) (s2.AppendAck, error) {
	ack, err := s2.DecodeAppendAck(body)
	if skipped := ack.End.SeqNum - ack.Start.SeqNum - uint64(len(in.Records)); err != nil || skipped != 0 && skipped != uint64(in.Skip) {
		return s2.AppendAck{}, fmt.Errorf("%w: %s", ErrUndecided, foreign.Describe(answer, nil))
	}
	return ack, nil
}

// stands reports whether records equal to those of a batch stand where it expected to be. If the
// place was trimmed meanwhile, nobody knows: ErrUndecided.
func (s *Stream) stands(ctx context.Context, in *s2.AppendInput) (same bool, err error) {
	same, err = s.compare(ctx, in)
	if errors.Is(err, errTrimmed) { // Or a late batch has come in between the read and the tail.
		return s.compare(ctx, in)
	}
	return same, err
}

// compare is one attempt of stands.
func (s *Stream) compare(ctx context.Context, in *s2.AppendInput) (same bool, err error) {
	want, next := in.Records, *in.MatchSeqNum
	for r, err := range s.Read(ctx, From(next), Count(uint64(len(want)))) {
		if err == nil && r.SeqNum != next {
			err = errTrimmed
		}
		if err != nil || !sameRecord(&r.Record, &want[0].Record) {
			return false, err
		}
		want, next = want[1:], next+1
	}
	if len(want) < len(in.Records) {
		return len(want) == 0, nil
	}
	tail, err := s.Tail(ctx)
	if err == nil && tail.SeqNum > next {
		err = errTrimmed
	}
	return false, err
}

var errTrimmed = fmt.Errorf("%w: the stream was trimmed at their position", ErrUndecided)

func sameRecord(a, b *s2.Record) bool {
	return bytes.Equal(a.Body, b.Body) && slices.EqualFunc(a.Headers, b.Headers, func(a, b s2.Header) bool {
		return bytes.Equal(a.Name, b.Name) && bytes.Equal(a.Value, b.Value)
	})
}
