package streams

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/prod/s2"
)

// appendProto appends two records through the forwarding star, and returns the status.
func (s *secured) appendProto(stream string, in s2.AppendInput) int {
	s.t.Helper()
	in.Records = []s2.AppendRecord{{Timestamp: new(uint64(1)), Record: s2.Record{Body: []byte("a")}}, {Timestamp: new(uint64(2))}}
	answer := s.send(1, s.admin, "POST /streams/"+stream+"/records", bytes.NewReader(in.EncodeProto()), s2.Protobuf)
	s.body(answer)
	return answer.StatusCode
}

func (s *secured) epochOf(stream string) uint64 {
	s.t.Helper()
	answer := s.send(1, s.admin, "GET /streams/"+stream+"/records?tags=true", nil, s2.Protobuf)
	s.body(answer)
	epoch, err := strconv.ParseUint(answer.Header.Get(s2.EpochHeader), 10, 64)
	must(s.t, err)
	return epoch
}

func TestOnlyAReadThatAsksSeesTags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSecured(t)
		for stream, tags := range map[string][]uint64{"tagged": {7, 0, 8}, "plain": {0, 0, 0}} {
			s.expect(s.admin, "PUT /streams/"+stream, "", 201, "")
			for _, tag := range tags {
				s.appendProto(stream, s2.AppendInput{Tag: tag})
			}
		}
		read := func(stream, query string, media s2.Media) string {
			return s.body(s.send(1, s.admin, fmt.Sprintf("GET /streams/%s/records?seq_num=0&count=6%s", stream, query), nil, media))
		}
		for _, media := range []s2.Media{s2.JSON, s2.Protobuf, s2.Session, s2.Lines} {
			if tagged, plain := read("tagged", "", media), read("plain", "", media); tagged != plain {
				t.Errorf("%s: with tags %q, and without %q", media.ContentType(), tagged, plain)
			}
		}
		batch, err := s2.DecodeReadBatch([]byte(read("tagged", "&tags=true", s2.Protobuf)))
		if err != nil || len(batch.Records) != 6 || !maps.Equal(batch.Tags, map[uint64]uint64{0: 7, 4: 8}) {
			t.Errorf("the batch is %+v: %v", batch, err)
		}
		s.expect(s.admin, "GET /streams/tagged/records?tags=true", "", 400, "protobuf")
	})
}

func TestABatchOfAnEndedEpochIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSecured(t)
		s.expect(s.admin, "PUT /streams/a", "", 201, "")
		s.appendProto("a", s2.AppendInput{})
		first := s.epochOf("a")
		if status := s.appendProto("a", s2.AppendInput{Epoch: first}); first == 0 || status != http.StatusOK {
			t.Fatalf("a batch of the running epoch %d gets %d", first, status)
		}
		s.leader.Star(core.Standard).Roll()
		time.Sleep(time.Minute)
		if next, status := s.epochOf("a"), s.appendProto("a", s2.AppendInput{Epoch: first}); next == first || status != http.StatusPreconditionFailed {
			t.Errorf("in epoch %d, a batch of epoch %d gets %d", next, first, status)
		}
	})
}
