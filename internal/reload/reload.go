// Package reload keeps a running process's credentials and certificate authorities current.
package reload

import "sync/atomic"

// requests belongs to the process, as the signal that it counts does.
var requests atomic.Int64

// Request asks for all credentials, certificates and tokens to be read again.
func Request() { requests.Add(1) }

// Requests counts the calls of Request. What was read at another count is stale.
func Requests() int64 { return requests.Load() }

// Problem is trouble with a credential that is in use. Its text has the cause and the remedy.
type Problem string

func (p Problem) Error() string { return string(p) }
