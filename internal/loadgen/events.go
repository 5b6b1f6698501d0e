package loadgen

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
)

const (
	// MaxEvent is the largest size for Event.
	MaxEvent = 1 << 20
	// eventStarts is at how many events a body may begin. They are far more than a server compresses together.
	eventStarts = 1 << 14
	// shortestEvent is less than the length of any event.
	shortestEvent = 128
)

// Event returns body i of a load: JSON events on one line, cut off at a size. Consecutive bodies share no event, so
// they compress like an application's records. The caller must not change the bytes.
func Event(i, size int) []byte {
	log := events()
	start := log.starts[i*(size/shortestEvent+1)%eventStarts]
	return log.text[start : start+size : start+size]
}

// eventLog is a run of events, and the offset of each.
type eventLog struct {
	text   []byte
	starts []int
}

var events = sync.OnceValue(func() (log eventLog) {
	random := rand.New(rand.NewPCG(0, 0))
	for len(log.starts) < eventStarts+MaxEvent/shortestEvent {
		log.starts = append(log.starts, len(log.text))
		log.text = appendEvent(log.text, random)
	}
	return log
})

var (
	eventKinds = []string{"page_view", "search", "checkout", "failure"}
	eventWords = strings.Fields("a visitor opened the list of shoes then sorted it by price and put two pairs in her " +
		"cart but left when payment took too long so we sent an email with one offer")
)

// appendEvent appends an event with a random id, some numbers, and a sentence.
func appendEvent(b []byte, random *rand.Rand) []byte {
	sentence := make([]string, 5+random.IntN(10))
	for i := range sentence {
		sentence[i] = eventWords[random.IntN(len(eventWords))]
	}
	return fmt.Appendf(b, `{"event_id":"%016x","kind":%q,"timestamp":%d,"account":"a%d","retried":%t,"latency_ms":%d,"message":%q} `,
		random.Uint64(), eventKinds[random.IntN(len(eventKinds))], 1_800_000_000_000+random.Int64N(60_000), random.IntN(5000),
		random.IntN(2) == 0, random.IntN(1000), strings.Join(sentence, " "))
}
