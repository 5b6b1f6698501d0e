package s2

import (
	"errors"
	"fmt"
	"slices"
)

// jsonBytes is how bytes stand in JSON: as text, or as base64, which is what
// encoding/json makes of a []byte.
type jsonBytes interface{ string | []byte }

type jsonAppendInput[T jsonBytes] struct {
	Records      []jsonAppendRecord[T] `json:"records"`
	MatchSeqNum  *uint64               `json:"match_seq_num"`
	FencingToken *string               `json:"fencing_token"`
}

type jsonAppendRecord[T jsonBytes] struct {
	Timestamp *uint64 `json:"timestamp"`
	Headers   [][]T   `json:"headers"` // pairs of a name and a value
	Body      T       `json:"body"`
}

// maxBatchElements is how many brackets and commas a batch may have. In a batch of an
// allowed size there are not more than metered bytes: a record has 5 and takes at
// least 8 bytes, a header has 3 and takes at least 3. The batch itself has 4.
const maxBatchElements = MaxBatchSize + 4

// decodeAppendInput decodes a batch from JSON. Here an unknown field is refused
// whatever its value: a misspelt match_seq_num would append where it must not.
func decodeAppendInput[T jsonBytes](body []byte) (AppendInput, error) {
	if err := checkElements(body, 1+MaxBatchRecords, maxBatchElements); err != nil {
		return AppendInput{}, jsonError(err)
	}
	var sent jsonAppendInput[T]
	if err := decodeOne(body, &sent, onlyKnownFields); err != nil {
		if errors.As(err, new(unknownField)) {
			err = fmt.Errorf(`%w: a batch is {"records": [{"body": "…"}]}, with optional match_seq_num and fencing_token`, err)
		}
		return AppendInput{}, jsonError(err)
	}
	in := AppendInput{Records: make([]AppendRecord, len(sent.Records)), MatchSeqNum: sent.MatchSeqNum, FencingToken: sent.FencingToken}
	for i, from := range sent.Records {
		headers, err := decodeHeaders(from.Headers)
		if err != nil {
			return AppendInput{}, Errorf(CodeBadJSON, "record %d: %v", i, err)
		}
		in.Records[i] = AppendRecord{Timestamp: from.Timestamp, Record: Record{Headers: headers, Body: []byte(from.Body)}}
	}
	return in, nil
}

func decodeHeaders[T jsonBytes](pairs [][]T) ([]Header, error) {
	for i, pair := range pairs {
		if len(pair) != 2 {
			return nil, fmt.Errorf("header %d has %d strings: it must be a pair, [name, value]", i, len(pair))
		}
	}
	headers := slices.Grow([]Header(nil), len(pairs))
	for _, pair := range pairs {
		headers = append(headers, Header{Name: []byte(pair[0]), Value: []byte(pair[1])})
	}
	return headers, nil
}
