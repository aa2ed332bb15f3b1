package agent

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
)

func serve(_ context.Context, a *agent) error {
	network := a.network()
	cfg := httpapi.Config{
		Node: a.node, Version: version, Driver: a.driver.Name(), Namespace: a.cfg.Namespace,
		Socket: a.cfg.Socket, SocketDir: a.cfg.SocketDir, StartedAt: a.started,
		Store: a.store, Raft: a.store, Sync: a.actors, Sentinels: a.sentinels, Objects: a.objects, Backups: a.backups, Ingest: a.ingest, Counters: a.counters, Nodes: a.nodes(), Password: a.password, Tokens: a.tokens,
		Members: a.members, Findings: a.health.Findings, AuditFile: a.cfg.AuditFile, Ready: a.ready, Dial: network.Dial, PageHosts: a.cfg.PageHosts,
		S3URL: a.s3URL(), S3Domains: a.cfg.S3Domains, S3Origins: a.cfg.S3CORSOrigins,
		OtherPasswords: func() []string { return a.acceptedPasswords().Admin },
		Logger:         a.log, Gatherer: a.metrics, Registerer: a.metrics, Specs: specs{a}, CheckStorage: specs{a}.checkStorage,
		ReadLocal: a.local.read, Offer: a.offerFrame,
		Buckets: a.buckets, GiveUpNode: a.actors.GiveUpNode, CheckPodDatabase: a.inPod.checker(), CopyNodes: a.copyNodes,
		Prover: a.prover, IsPersonal: a.cfg.Personal,
	}
	if a.cfg.Personal {
		cfg.Connected = a.idleness.Connected
	}
	addCamerasToAPI(a, &cfg)
	addJobsToAPI(a, &cfg)

	server, err := httpapi.New(cfg)
	if err != nil {
		return err
	}
	a.lifecycle.started("REST API", stopAPI(a.log, server.Shutdown))
	for _, l := range a.listeners {
		a.background("REST API", func() error { return server.Serve(l) })
	}
	if a.s3 != nil {
		a.background("S3 endpoint", func() error { return server.ServeS3(a.s3) })
	}
	return nil
}

// requestGrace is the part of stopTimeout in which running requests may finish.
const requestGrace = 3 * time.Second

// stopAPI returns the API's stop. A request that outlasts requestGrace, such as a long download, is cut off.
// Its client gets an error, but the agent has not failed.
func stopAPI(log *slog.Logger, shutdown func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, requestGrace)
		defer cancel()

		err := shutdown(ctx)
		if errors.Is(err, context.DeadlineExceeded) {
			log.Warn("requests were still running, and have been cut off", "after", requestGrace)
			return nil
		}
		return err
	}
}

// laterProblem is a problem of an agent that has been ready. The API keeps serving then, even if no
// request has seen the agent ready.
type laterProblem struct{ error }

func (p laterProblem) Unwrap() error { return p.error }
func (laterProblem) WasReady()       {}

func (a *agent) ready() error {
	if err := a.store.Problem(); err != nil && a.registered.Load() {
		return laterProblem{err}
	} else if err != nil {
		return err
	}
	if !a.registered.Load() {
		e := wire.Errorf(wire.CodeUnavailable, "the agent is starting")
		if reason := a.waiting.Load(); reason != nil {
			e.Message += ": " + *reason
		}
		e.RetryAfter = time.Second
		return e
	}
	if err := a.awaitMembers(); err != nil {
		return laterProblem{err}
	}
	return nil
}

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
