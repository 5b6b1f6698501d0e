package s2

import (
	"net/http"
	"slices"
	"strconv"
)

// SkipHeader is Nova's own. It uses up more sequence numbers than a batch has records, for the copy of a
// stream whose first records are gone. The batch must expect a sequence number, and end with a trim of
// all its records. The server puts as many empty records as the header says before them, and moves the trim
// by as much. A server that ignores the header takes the batch as it is, and its acknowledgement shows that.
const SkipHeader = "Nova-Skip"

// MaxSkip is the highest SkipHeader. So many empty records take less than a full batch.
const MaxSkip = 300_000

// SkippedSize is the bytes that a skipped number takes in a slot, and its metered size.
const SkippedSize = 3

// ApplySkip changes a batch as the SkipHeader of its request says.
func (in *AppendInput) ApplySkip(h http.Header) error {
	text := h.Get(SkipHeader)
	if text == "" {
		return nil
	}
	skip, err := strconv.ParseUint(text, 10, 32)
	if err != nil || skip > MaxSkip {
		return Errorf(CodeBadHeader, "%s is %q: give a number up to %d", SkipHeader, text, MaxSkip)
	}
	last := len(in.Records) - 1
	var trim Command
	if last >= 0 {
		trim, _ = in.Records[last].Command()
	}
	if in.MatchSeqNum == nil || trim.Name != Trim || trim.First != *in.MatchSeqNum+uint64(len(in.Records)) {
		return Errorf(CodeInvalid, "a batch with %s needs match_seq_num, and must end with a trim of all its records", SkipHeader)
	}
	trim.First += skip
	in.Records, in.Skip = slices.Clone(in.Records), uint32(skip)
	in.Records[last].Record = trim.Record()
	return nil
}
