package connlimit

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// stateOf returns the zero value for a connection that is closed, or is not one of TCP.
func stateOf(c net.Conn) (s tcpState) {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return s
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return s
	}
	_ = raw.Control(func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			s = tcpState{
				retransmits: int(info.Retransmits), probes: int(info.Probes),
				sinceAck:  time.Duration(info.Last_ack_recv) * time.Millisecond,
				sinceData: time.Duration(info.Last_data_sent) * time.Millisecond,
			}
		}
	})
	return s
}
