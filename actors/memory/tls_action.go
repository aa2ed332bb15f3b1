package memory

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/redisconf"
)

// LoadCertificate makes a Redis read a PEM file. New connections use it at once.
type LoadCertificate struct {
	Member wire.FrameDBID
	Redis  wire.Endpoint
	File   string
}

// SwitchTLS changes the protocol on the ports of Redis servers, in order. Open connections
// keep the former one.
type SwitchTLS struct {
	On    bool
	Redis []wire.Endpoint
	// Sentinels have the former protocol, so they could mistake the master for dead.
	Sentinels []wire.Endpoint
}

// RestartSentinel stops a Sentinel, which then starts with its saved state and the current
// certificate.
type RestartSentinel struct {
	Member   wire.FrameDBID
	Sentinel wire.Endpoint
}

// CloseConnections closes the TCP connections of clients and replicas.
type CloseConnections struct {
	Redis      []wire.Endpoint
	Generation uint64
}

func (a LoadCertificate) String() string  { return fmt.Sprintf("load the certificate of %s", a.Member) }
func (a SwitchTLS) String() string        { return "switch TLS " + onOff(a.On) }
func (a RestartSentinel) String() string  { return fmt.Sprintf("restart the Sentinel of %s", a.Member) }
func (a CloseConnections) String() string { return "close the connections of the former protocol" }

// tlsAction is a step of a switch or a renewal.
type tlsAction interface {
	run(ctx context.Context, conns *Conns) error
}

func (w *worker) doTLS(ctx context.Context, a tlsAction) error {
	if err := a.run(ctx, w.cfg.Record.conns); err != nil {
		return normalizeError(err)
	}
	past := &w.cfg.Record.past.tls
	past.stepAt = w.now()
	if a, ok := a.(CloseConnections); ok {
		past.closed = a.Generation
	}
	return nil
}

// useTLS makes the round's connections follow the stored state.
func (w *worker) useTLS(state wire.TLSState) {
	if past := &w.cfg.Record.past.tls; past.stepAt.IsZero() {
		past.stepAt = w.now()
	}
	w.cfg.Sentinels = w.cfg.Sentinels.Using(state).Of(w.cfg.Cluster)
	dialer := w.cfg.Sentinels.Dialer()
	dialer.AllowExpired = true
	w.cfg.Record.conns.use(w.cfg.Cluster, dialer)
}

// queryMarker returns the redisconf.Marker of a Sentinel, or "" if it uses plaintext.
func (w *worker) queryMarker(ctx context.Context, sentinel wire.Endpoint) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	users, err := w.cfg.Record.conns.At(sentinel).ACLUsers(ctx).Result()
	if i := slices.IndexFunc(users, redisconf.IsBundle); i >= 0 {
		return users[i], nil
	}
	return "", err
}

func (a LoadCertificate) run(ctx context.Context, conns *Conns) error {
	// Redis reads the files only if something uses TLS. Without Redis Cluster, tls-cluster has
	// no other effect.
	set := append([]string{"CONFIG", "SET", "tls-cluster", "yes"}, redisconf.TLSFiles(a.File)...)
	err := conns.At(a.Redis).Do(ctx, toAnySlice(set)...).Err()
	switch {
	case redis.HasErrorPrefix(err, "Unknown option"):
		return errors.New("this Redis is built without TLS")
	case redis.HasErrorPrefix(err, "CONFIG SET failed"):
		return fmt.Errorf("it cannot read %s; in a pod, the file appears within about a minute", a.File)
	}
	return err
}

// unreachableQuorum is a quorum that the Sentinels can never reach. setSentinels restores the
// spec's quorum afterwards.
const unreachableQuorum = wire.MaxReplicas * 10

func (a SwitchTLS) run(ctx context.Context, conns *Conns) error {
	for _, sentinel := range a.Sentinels {
		if err := conns.At(sentinel).Do(ctx, "SENTINEL", "SET", wire.MasterName, "quorum", unreachableQuorum).Err(); err != nil {
			return err
		}
	}
	for _, e := range a.Redis {
		// Redis applies the parameters in this order, and all or none of them.
		set := []any{"CONFIG", "SET", "port", 0, tlsPortName, e.Port, "tls-replication", "yes"}
		if !a.On {
			set = []any{"CONFIG", "SET", tlsPortName, 0, "port", e.Port, "tls-replication", "no", "tls-cluster", "no"}
		}
		if err := conns.At(e).Do(ctx, set...).Err(); err != nil {
			return err
		}
	}
	return nil
}

func (a RestartSentinel) run(ctx context.Context, conns *Conns) error {
	err := conns.At(a.Sentinel).Do(ctx, "SHUTDOWN").Err()
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) { // there is no reply
		return nil
	}
	return err
}

func (a CloseConnections) run(ctx context.Context, conns *Conns) error {
	defer conns.Keep(nil)
	for _, e := range a.Redis {
		rdb := conns.At(e)
		clients, err := rdb.ClientList(ctx).Result()
		if err != nil {
			return err
		}
		// Redis does not show a connection's protocol. The Sentinels are new, and unix sockets
		// do not change.
		_, err = rdb.Pipelined(ctx, func(p redis.Pipeliner) error {
			for client := range strings.Lines(clients) {
				if !strings.Contains(clientField(client, "flags"), "U") && !strings.HasPrefix(clientField(client, "name"), "sentinel-") {
					p.ClientKillByFilter(ctx, "ID", clientField(client, "id"))
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
