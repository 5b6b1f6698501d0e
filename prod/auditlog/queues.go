package auditlog

import (
	"strings"

	"nova/core"
	"nova/core/keys"
)

// QueueOf is the queue that a note's key names: by its name, or by a marker's key.
func QueueOf(key string) (keys.Queue, bool) {
	word, rest, _ := strings.Cut(key, "/")
	if word == "due" || word == "sched" || word == "park" {
		word, _, _ = strings.Cut(rest, "/")
	}
	return ParseQueue(word)
}

// ParseQueue is the queue with this name.
func ParseQueue(name string) (keys.Queue, bool) {
	for q := range keys.Queue(keys.Queues) {
		if q.String() == name {
			return q, true
		}
	}
	return 0, false
}

// Overdue is by how much the oldest marker of a queue was past due as a pass found it. A marker that
// was put off because its work failed counts from when it was due at first. Passes do not see it
// until it is ripe again: so the age stands for a while after a failure.
type Overdue struct{ Age, failed core.Ms }

// Hear takes note of a failure, or of the oldest marker of a pass. It reports whether the age has
// changed.
func (o *Overdue) Hear(n core.Note, now, while core.Ms) bool {
	switch {
	case n.Kind == core.NoteDutyBackoff:
		o.failed = now
	case n.Kind == core.NoteOldest && core.Ms(n.N) != o.Age && (core.Ms(n.N) > o.Age || now-o.failed > while):
		o.Age = core.Ms(n.N)
		return true
	}
	return false
}
