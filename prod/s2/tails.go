package s2

import "net/url"

// TailList answers a list of streams with tails=true or tails=current, which is Nova's own.
type TailList struct {
	Streams Page[StreamTail] `json:"streams"`
	HasMore bool             `json:"has_more"`
	ListOrigin
}

// ListOrigin says what the ids and tails of a TailList are valid for.
type ListOrigin struct {
	Cluster string `json:"cluster"` // its id
	// Generation changes with each restore. That of a copy gives ids and sequence numbers out again.
	Generation uint32 `json:"generation"`
	// Scope is equal for lists that cover the same names. It depends on the basin, the prefix and the token.
	Scope string `json:"scope"`
}

// GenerationHeader is Nova's own. An append, a read or a tail that has it is refused in any other generation.
// Their answers have it too.
const GenerationHeader = "Nova-Generation"

// LeaveIdleHeader is Nova's own. With the value true, a read that does not wait makes no star the leader of an idle
// stream, which would cost a transaction and a PUT.
const LeaveIdleHeader = "Nova-Leave-Idle"

// StreamTail is a stream in a TailList.
type StreamTail struct {
	StreamInfo
	ID string `json:"id"` // as in the header Nova-Stream-Id
	// MinTail is a lower bound of the tail. Every record below it is durable, and every acknowledged record
	// eventually comes below it: with CurrentTails, every record that was acknowledged before the list began.
	// It is nil if the stream is unused, or has just been deleted.
	MinTail *uint64 `json:"min_tail,omitempty"`
	// LastTimestamp is that of the record before MinTail, even if the record has been trimmed.
	LastTimestamp uint64 `json:"last_timestamp,omitempty"`
}

// Tails is a value of the parameter tails, by which a list of streams asks for a TailList.
type Tails string

const (
	// AbsorbedTails come from the metastore alone, and can lack the records of the last seconds.
	AbsorbedTails Tails = "true"
	// CurrentTails have every acknowledged record, and cost reads of the slots that are not absorbed.
	CurrentTails Tails = "current"
)

// ParseTails returns the tails for which the query of a list of streams asks, or "" for none.
func ParseTails(query url.Values) (Tails, error) {
	q := queryReader{query: query}
	text := q.text("tails")
	if text == nil || *text == "false" {
		return "", q.err
	}
	tails := Tails(*text)
	if tails != AbsorbedTails && tails != CurrentTails {
		q.refuse("tails=%.40q: it must be true, current or false", tails)
	}
	return tails, q.err
}
