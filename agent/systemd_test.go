package agent

import (
	"crypto/rand"
	"net"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestSystemdIsNotifiedBeforeThereIsALeader(t *testing.T) {
	t.Parallel()
	socket := "@framedb-test-" + rand.Text()
	systemd, err := net.ListenPacket("unixgram", socket)
	agenttest.Must(t, err)
	defer systemd.Close()

	first := agenttest.NewDeployment(t, 3, "NOTIFY_SOCKET="+socket).Agents[0]
	agenttest.Must(t, first.Start())

	message := make([]byte, 100)
	agenttest.Must(t, systemd.SetDeadline(time.Now().Add(testkit.PollTimeout)))
	n, _, err := systemd.ReadFrom(message)
	if got := string(message[:n]); got != "READY=1" {
		t.Fatalf("got %q and %v, want READY=1", got, err)
	}

	conn, err := net.Dial("unix", first.Socket())
	agenttest.Must(t, err)
	conn.Close()
}
