package deadpeer

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// IsSilent reports whether the peer's kernel has answered neither data nor probes for this long.
func IsSilent(c *net.TCPConn, limit time.Duration) bool {
	raw, err := c.SyscallConn()
	if err != nil {
		return false
	}

	var info *unix.TCPInfo
	if raw.Control(func(fd uintptr) { info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) }) != nil || err != nil {
		return false
	}

	// Any answer resets the count of probes. Data is sent again after growing pauses, so the latest
	// must have had time for its answer.
	const lostProbes, answerMS = 3, 1000
	hasLostData := info.Unacked > 0 && info.Last_data_sent > answerMS && info.Last_data_sent+answerMS < info.Last_ack_recv
	return int64(info.Last_ack_recv) >= limit.Milliseconds() && (hasLostData || info.Probes >= lostProbes)
}
