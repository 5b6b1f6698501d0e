package admin

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// Pause returns what keeps all auditors from new work on some queues. The rows are leased: the
// pause lasts as long as the session that writes them, so that no wrong clock makes the pause
// longer. What an auditor has begun it finishes. A pause loses nothing, but rows and dead objects
// pile up: if they fill the metastore or the disk, appends are refused until resumed duties have made room.
func Pause(p format.Pause, queues ...keys.Queue) []core.Write {
	ws := make([]core.Write, len(queues))
	for i, q := range queues {
		ws[i] = core.PutLeased(keys.Pause(q), p.Encode())
	}
	return ws
}

// Resume returns what ends the pauses of some queues.
func Resume(queues ...keys.Queue) []core.Write {
	ws := make([]core.Write, len(queues))
	for i, q := range queues {
		ws[i] = core.Del(keys.Pause(q))
	}
	return ws
}
