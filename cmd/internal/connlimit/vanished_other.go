//go:build !linux

package connlimit

import "net"

// stateOf knows nothing here, so only TCP's own timeouts end the connection of a vanished client.
func stateOf(net.Conn) tcpState { return tcpState{} }
