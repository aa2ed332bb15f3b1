package agent

import (
	"context"
	"net"

	"github.com/framedb/framedb/agent/internal/config"
)

// notifySystemd tells a service of Type=notify that the agent has started. It does not wait for a
// leader: servers are started one after the other, and the first one cannot have a leader yet.
func notifySystemd(_ context.Context, a *agent) error {
	socket := config.ExtraOf(&a.cfg).NotifySocket
	if socket == "" {
		return nil
	}

	// The variable may be meant for a parent process, so a failure does not stop the agent.
	if err := sendDatagram(socket, "READY=1"); err != nil {
		a.log.Warn("cannot tell systemd that the agent has started", "err", err)
	}
	return nil
}

func sendDatagram(socket, message string) error {
	conn, err := net.Dial("unixgram", socket)
	if err != nil {
		return err
	}
	defer conn.Close()

	_, err = conn.Write([]byte(message))
	return err
}
