package process

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisdial"
)

const (
	// probeTimeout bounds one probe of a forwarder.
	probeTimeout = 2 * time.Second
	// maxSilentProbes is how many probes in a row must fail before a forwarder is replaced. That
	// disconnects its clients, so one slow answer is not enough.
	maxSilentProbes = 3
)

// frozen probes a running forwarder and reports whether it has stopped forwarding. The
// caller has just seen the master answer. A caller in a hurry, as during a failover, skips
// the probe.
func (t *dirLock) frozen(ctx context.Context, dialer redisdial.Dialer, at wire.Endpoint) bool {
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < 2*probeTimeout {
		return false
	}
	if forwards(ctx, dialer, at) {
		t.silentProbes = 0
	} else if ctx.Err() == nil {
		t.silentProbes++
	}
	return t.silentProbes >= maxSilentProbes
}

// forwards reports whether a PING gets any reply. A connection alone proves nothing, because
// the kernel accepts it for a frozen process.
func forwards(ctx context.Context, dialer redisdial.Dialer, at wire.Endpoint) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := dialer.Dial(ctx, "tcp", address(at))
	if err != nil {
		return false
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if _, err = conn.Write([]byte("PING\r\n")); err == nil {
		_, err = conn.Read(make([]byte, 64))
	}
	return err == nil
}
