package security

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisdial"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/certstest"
)

const name = "cameras"

// deployment is a set of agents with certificates, and a client of the first one.
type deployment struct {
	*testing.T
	*client.Client
	agents    []*agenttest.Agent
	signer    *certstest.Authority
	redisDir  string
	authority *redisdial.Authority
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func (d *deployment) check(err error) {
	d.Helper()
	if err != nil {
		d.Fatal(err)
	}
}

func (d *deployment) await(f func() error) {
	d.Helper()
	d.check(testkit.Try(testkit.PollTimeout, f))
}

func deploy(t *testing.T, agents int, spec wire.ClusterSpec) *deployment {
	d := &deployment{T: t, signer: certstest.New(t), redisDir: t.TempDir()}
	own, redis := d.signer.Agent(t.TempDir()), d.signer.Redis(d.redisDir)
	env := append(agenttest.TLSEnv(own), agenttest.QuickSpill, "FRAMEDB_REDIS_TLS_CERT_FILE="+redis.Cert, "FRAMEDB_REDIS_TLS_KEY_FILE="+redis.Key)
	all := agenttest.NewDeployment(t, 1, env...)
	for i := 1; i < agents; i++ {
		all.Add(wire.NodeName(fmt.Sprint("n", i+1)))
	}
	all.StartReady()
	d.agents = all.Agents

	d.Client = must(client.New(client.Config{Addrs: []string{d.agents[0].SocketAddr()}, CAFile: own.CA}))
	t.Cleanup(d.Close)
	d.authority = redisdial.NewAuthority(time.Hour, func(ctx context.Context) (string, error) {
		status, err := d.Status(ctx)
		return status.CA, err
	})
	spec.NodeTag = must(d.Agents(t.Context()))[0].Tags[0]
	d.await(func() error { // until the agents know each other
		_, err := d.CreateCluster(t.Context(), wire.CreateCluster{Name: name, ClusterSpec: spec}, 0)
		return err
	})
	return d
}

// TLS implements frames.Directory.
func (d *deployment) TLS(ctx context.Context, name wire.ClusterName) (wire.TLSState, error) {
	c, err := d.Cluster(ctx, name)
	return c.Status.TLS, err
}

func (d *deployment) setTLS(on bool) {
	must(d.UpdateCluster(d.Context(), name, wire.UpdateCluster{TLS: &on}, 0))
}

// members returns the members without their sockets, as another machine sees them.
func (d *deployment) members() (all []wire.Instance) {
	for _, m := range must(d.Instances(d.Context(), client.InstanceQuery{Cluster: name})) {
		m.Socket = ""
		all = append(all, m.Instance)
	}
	return all
}

// ports returns the addresses of all Redis and Sentinel servers, and the stable address.
func (d *deployment) ports() (all []string) {
	for _, m := range d.members() {
		all = append(all, net.JoinHostPort(m.Host, strconv.Itoa(m.Port)), net.JoinHostPort(m.Host, strconv.Itoa(m.SentinelPort)))
	}
	stable := must(d.Cluster(d.Context(), name)).Status.StableAddress
	return append(all, net.JoinHostPort(stable.Host, strconv.Itoa(stable.Port)))
}

// certificate returns the certificate that a port presents, or nil if it answers in plaintext.
func (d *deployment) certificate(addr string) (*x509.Certificate, error) {
	conn, err := redisdial.Dialer{TLS: wire.TLSSwitching, Authority: d.authority}.Dial(d.Context(), "tcp", addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if secure, ok := conn.(interface{ ConnectionState() tls.ConnectionState }); ok {
		return secure.ConnectionState().PeerCertificates[0], nil
	}
	return nil, nil
}

// awaitState waits until the cluster is ready in a state, and checks every port.
func (d *deployment) awaitState(state wire.TLSState) {
	d.Helper()
	d.await(func() error {
		c, err := d.Cluster(d.Context(), name)
		if s := c.Status; err != nil || s.TLS != state || s.Phase != wire.PhaseReady || s.ObservedGeneration != c.Generation || s.StableAddress.Port == 0 {
			return fmt.Errorf("%+v, %v", s, err)
		}
		for _, addr := range d.ports() {
			if cert, err := d.certificate(addr); err != nil || (cert != nil) != (state == wire.TLSOn) {
				return fmt.Errorf("%s uses TLS: %v, %v", addr, cert != nil, err)
			}
		}
		return nil
	})
}

// writer writes numbered keys over TCP, and never gets newer members.
type writer struct {
	*deployment
	cluster *frames.Cluster
	acked   sync.Map
	count   atomic.Int64
}

func (d *deployment) write() *writer {
	cfg := frames.Config{Password: must(d.Credentials(d.Context())), Authority: d.authority, Directory: d, RetryFor: testkit.PollTimeout}
	w := &writer{deployment: d, cluster: frames.New(cfg, name, d.members())}
	var running sync.WaitGroup
	running.Go(func() {
		pace := time.NewTicker(5 * time.Millisecond)
		defer pace.Stop()
		for n := 0; d.Context().Err() == nil; n++ {
			key := "frame" + strconv.Itoa(n)
			if rdb, err := w.cluster.Redis(d.Context()); err == nil && rdb.Set(d.Context(), key, key, 0).Err() == nil {
				w.acked.Store(key, true)
				w.count.Add(1)
			}
			<-pace.C
		}
	})
	d.Cleanup(func() {
		running.Wait()
		w.cluster.Close()
	})
	return w
}

// verify waits for further writes, and then reads all acknowledged ones.
func (w *writer) verify() {
	w.Helper()
	before := w.count.Load()
	w.await(testkit.Holds(func() bool { return w.count.Load() > before+10 }))
	var keys []string
	for key := range w.acked.Range {
		keys = append(keys, key.(string))
	}
	batch, err := w.cluster.Get(w.Context(), keys...)
	w.check(err)
	defer batch.Release()
	for i, key := range keys {
		if got := batch.Frames[i].Data; string(got) != key {
			w.Fatalf("the acknowledged %s is %q", key, got)
		}
	}
}

func (d *deployment) failOver() {
	d.Helper()
	before := must(d.Cluster(d.Context(), name)).Status.Master
	d.await(func() error {
		if c, err := d.Cluster(d.Context(), name); err != nil || c.Status.Master != before {
			return err
		}
		_, err := d.FailoverCluster(d.Context(), name, "", testkit.PollTimeout)
		return errors.Join(err, errors.New("the master is the same"))
	})
}

func TestTLSSwitchKeepsWritesAcrossOwnerRestart(t *testing.T) {
	t.Parallel()
	d := deploy(t, 1, wire.ClusterSpec{Replicas: 3, Quorum: 2, DownAfter: 10_000})
	d.awaitState(wire.TLSOff)
	w, ports, owner := d.write(), d.ports(), d.agents[0]
	w.verify()
	cfg := frames.Config{Password: must(d.Credentials(t.Context())), Authority: d.authority, Directory: d, RetryFor: testkit.PollTimeout}
	unconnected := frames.New(cfg, name, d.members())
	defer unconnected.Close()

	d.setTLS(true)
	d.await(func() error { // the first Redis has switched
		if cert, err := d.certificate(ports[0]); cert == nil {
			return fmt.Errorf("plaintext, %v", err)
		}
		return nil
	})
	owner.Kill()
	_, _, err := unconnected.Master(t.Context()) // no agent can tell it of the switch
	d.check(err)
	w.verify()
	owner.StartReady()
	d.awaitState(wire.TLSOn)
	w.verify()

	d.failOver()
	d.awaitState(wire.TLSOn)
	w.verify()

	d.setTLS(false)
	d.awaitState(wire.TLSOff)
	w.verify()
}

func TestRenewedCertificateReachesEveryServer(t *testing.T) {
	t.Parallel()
	d := deploy(t, 1, wire.ClusterSpec{Replicas: 2, Quorum: 1, TLS: true})
	d.awaitState(wire.TLSOn)
	w := d.write()
	d.signer.Redis(d.redisDir, func(c *x509.Certificate) { c.Subject.CommonName = "renewed" })
	for _, addr := range d.ports() {
		d.await(func() error {
			if cert, err := d.certificate(addr); cert == nil || cert.Subject.CommonName != "renewed" {
				return fmt.Errorf("%s has the former certificate, %v", addr, err)
			}
			return nil
		})
	}
	d.awaitState(wire.TLSOn)
	w.verify()

	// Servers are verified.
	stranger := redisdial.NewAuthority(0, func(context.Context) (string, error) { return certstest.New(t).PEM(), nil })
	if _, err := (redisdial.Dialer{TLS: wire.TLSOn, Authority: stranger}).Dial(t.Context(), "tcp", d.ports()[0]); !errors.As(err, new(x509.UnknownAuthorityError)) {
		t.Errorf("with another authority: %v", err)
	}
}

func TestTLSSwitchKeepsWritesAcrossNodes(t *testing.T) {
	t.Parallel()
	d := deploy(t, 3, wire.ClusterSpec{Replicas: 3, Quorum: 2, AcrossNodes: true, DownAfter: 10_000})
	d.awaitState(wire.TLSOff)
	w := d.write()
	w.verify()
	d.setTLS(true)
	d.awaitState(wire.TLSOn)
	w.verify()
	d.failOver()
	d.awaitState(wire.TLSOn)
	w.verify()
}
