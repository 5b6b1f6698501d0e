package sim

import (
	"fmt"
	"strconv"
	"strings"

	"nova/core"
	"nova/core/serve"
)

// Request is one request of a client, as data: a record of the run repeats it. A stream is named by
// the client that made it, because the stream's id depends on which other streams were made.
type Request struct {
	Kind   string // the name of a RequestKind
	Serial uint64 // of the request; of read and fetch, the number of the read plan
	Star   string // open, append: which star is asked; close, reopen, decommission: which star it is about
	Stream string // the client that made the stream

	Chunks    []RequestChunk // append
	Spec      serve.Spec     // create: of the stream; policy: its MaxAge
	SeqNum    uint64         // trim: the first record that stays; serve-read: the first record to read; open: the epoch to take over; create: streams at once
	HoldFor   core.Ms        // serve-read: the time between the plan and the fetches; pause: how long it lasts
	Part      int            // fetch: the index of a part of the plan; pause: the queue; tail: streams in one request; decommission: 1 is no waiting
	CoolDown  bool           // decommission
	Force     bool           // decommission
	Successor string         // decommission: the star that starts in place of the other, or ""
	Class     core.Class     // decommission: of the successor

	// Another request may follow by itself: after policy, one that lifts the policy; after the cut
	// of a star, one that deletes a stream of the star.
	FollowUpAfter  core.Ms // 0: none follows
	FollowUpSerial uint64
	StopsAppends   bool // policy: clients append nothing to the stream until the policy is lifted

	// Key is an object (lose, damage), a marker (misdate, unpark), a queue (unpark) or slots (accept).
	// Lose and damage have the stores in Part, one bit each, and the time until the object is restored
	// in HoldFor (0: never); damage has its kind in SeqNum.
	Key    string
	Limit  *uint64 // serve-read: records; nil: a million
	Strays int     // decommission: slots that come back before each sweep
}

// RequestChunk is one chunk of an append.
type RequestChunk struct {
	Stream         string  // the client that made it
	Count          uint32  // records
	Len            int64   // bytes
	Oldest, Newest core.Ms // record times, relative to the time of the request
	Blob           uint64  // which chunk of the run it is: its bytes follow from this number
	Terms          serve.Terms
}

// String returns the chunk as records write it. Its terms stand at the end, as far as there
// are any.
func (c *RequestChunk) String() string {
	b := fmt.Appendf(nil, "%s:%d:%d:%d:%d:%d", c.Stream, c.Count, c.Len, c.Oldest, c.Newest, c.Blob)
	terms := &c.Terms
	if terms.FirstTimestamp > 0 || terms.LastTimestamp > 0 {
		b = fmt.Appendf(b, ":stamps/%d/%d", terms.FirstTimestamp, terms.LastTimestamp)
	}
	if terms.Condition.HasNext {
		b = fmt.Appendf(b, ":next/%d", terms.Condition.Next)
	}
	if terms.Condition.HasToken {
		b = fmt.Appendf(b, ":token/%s", terms.Condition.Token)
	}
	if terms.Condition.Epoch > 0 {
		b = fmt.Appendf(b, ":epoch/%d", terms.Condition.Epoch)
	}
	if terms.Session > 0 {
		b = fmt.Appendf(b, ":session/%d", terms.Session)
	}
	if terms.Follows {
		b = append(b, ":follows"...)
	}
	for _, o := range terms.Orders {
		if o.Fences {
			b = fmt.Appendf(b, ":fence/%d/%s", o.Record, o.Token)
		} else {
			b = fmt.Appendf(b, ":trim/%d/%d", o.Record, o.Trim)
		}
	}
	return string(b)
}

// String returns the request as records write it.
func (r *Request) String() string {
	b := []string{strconv.FormatUint(r.Serial, 10), r.Kind}
	str := func(k, v string) {
		if v != "" {
			b = append(b, k+"="+v)
		}
	}
	num := func(k string, v int64) {
		if v != 0 {
			b = append(b, k+"="+strconv.FormatInt(v, 10))
		}
	}
	yes := func(k string, v bool) {
		if v {
			b = append(b, k)
		}
	}
	str("star", r.Star)
	str("stream", r.Stream)
	for i := range r.Chunks {
		str("chunk", r.Chunks[i].String())
	}
	str("bucket", r.Spec.Bucket)
	str("name", r.Spec.Name)
	num("class", int64(max(r.Spec.Class, r.Class)))
	num("max-age", int64(r.Spec.MaxAge))
	num("on-empty", int64(r.Spec.DeleteOnEmpty))
	num("change", int64(r.Spec.Change))
	num("cipher", int64(r.Spec.Cipher))
	num("stamps", int64(r.Spec.Timestamps.Mode))
	yes("uncapped", r.Spec.Timestamps.Uncapped)
	str("request", r.Spec.Request)
	str("key", r.Key)
	if r.SeqNum > 0 {
		str("to", strconv.FormatUint(r.SeqNum, 10))
	}
	if r.Limit != nil {
		str("limit", strconv.FormatUint(*r.Limit, 10))
	}
	num("strays", int64(r.Strays))
	num("hold", int64(r.HoldFor))
	num("part", int64(r.Part))
	num("lift", int64(r.FollowUpAfter))
	num("lift-serial", int64(r.FollowUpSerial))
	yes("quiet", r.StopsAppends)
	yes("cool", r.CoolDown)
	yes("force", r.Force)
	str("next", r.Successor)
	return strings.Join(b, " ")
}

// TellRequest tells the watcher and Choices what a client asks for.
func (s *Sim) TellRequest(r *Request) {
	if s.Watch != nil {
		s.tellWatcher(&Event{What: "ask", Text: r.String(), Request: r})
	}
	s.Choices.ClientRequests(r)
}

// RequestRepeater is what Clients implement that can repeat the requests of a record.
type RequestRepeater interface {
	// RepeatRequest makes a request again. It returns why it cannot, or "".
	RepeatRequest(s *Sim, r *Request) (why string)
}

// RepeatRequest lets the clients make a request of a record again. It returns why they cannot, or
// "".
func (s *Sim) RepeatRequest(r *Request) (why string) {
	c, ok := s.clients.(RequestRepeater)
	if !ok {
		return "the scene has no clients that can repeat a request"
	}
	return c.RepeatRequest(s, r)
}

// RequestKind is a kind of request. The set is closed.
type RequestKind uint8

const (
	AskCreate RequestKind = iota
	AskOpen
	AskAppend
	AskTail // a client asks a star where a stream ends
	AskTrim
	AskDelete
	AskPolicy
	AskRead         // a client looks up where a stream's records are: the refs of this moment are its read plan
	AskFetch        // a client reads an object that its read plan names
	AskServe        // a process reads as a star does for its clients: it makes a plan, waits, and fetches every part
	AskUnpark       // an operator puts parked markers back
	AskClose        // a star closes
	AskReopen       // a star starts again after it was closed
	AskDecommission // an operator takes a star out of use
	AskPause        // an operator pauses a queue
	AskRenew        // a star's host says that its registration is gone
	AskLose         // stores lose an object
	AskDamage       // stores damage an object
	AskAccept       // an operator accepts the loss of slots
	AskMisdate      // a marker is dated years ahead
	AskSeek         // a reader seeks the timestamp in SeqNum
	AskDeleteBasin  // a client deletes the basin, or a process joins its deletion
	AskEnd          // a reader finds the end of a stream without its leader
	AskDisaster     // the metastore is lost, set back or filled
	AskSetting      // a client puts or deletes the row in Key, which only the change log keeps
	AskStores       // a star's host says which stores of its class answer: those in Part, one bit each
	AskRetire       // the store in Key is retired or, with HoldFor, down for so long
	AskDamageBackup // the home damages the object of a backup or of the change log in Key
	AskCrash        // a star crashes, and stays down
	requestKinds
)

var requestKindNames = [requestKinds]string{"create", "open", "append", "tail", "trim", "delete", "policy", "read", "fetch", "serve-read", "unpark", "close", "reopen", "decommission", "pause",
	"renew", "lose", "damage", "accept", "misdate", "seek", "delete-basin", "find-end", "disaster", "setting",
	"stores", "retire", "damage-backup", "crash"}

func (q RequestKind) String() string {
	if q < requestKinds {
		return requestKindNames[q]
	}
	return "request?"
}

// RequestKindNamed returns the kind with a name, and false if there is none.
func RequestKindNamed(name string) (RequestKind, bool) {
	for q := range requestKinds {
		if q.String() == name {
			return q, true
		}
	}
	return 0, false
}
