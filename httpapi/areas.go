package httpapi

import (
	"cmp"
	"context"
	"net/http"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/activity"
	"github.com/framedb/framedb/httpapi/bodyapi"
	"github.com/framedb/framedb/httpapi/configapi"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/frameapi"
	"github.com/framedb/framedb/httpapi/ingestapi"
	"github.com/framedb/framedb/httpapi/objectapi"
	"github.com/framedb/framedb/httpapi/objectguard"
	"github.com/framedb/framedb/httpapi/routingapi"
	"github.com/framedb/framedb/httpapi/s3"
	"github.com/framedb/framedb/httpapi/status"
	"github.com/framedb/framedb/httpapi/thumbnail"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/httpapi/web/traffic"
	"github.com/framedb/framedb/internal/lib/catchup"
	"github.com/framedb/framedb/internal/lib/peerauth"
	"github.com/framedb/framedb/internal/lib/personal"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/redisdial"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore/state"
)

// sharedDeps holds what several areas use.
type sharedDeps struct {
	web        *web.Server
	control    *control.Service
	planner    *placement.Planner
	clusters   *clusterpool.Pool
	samples    *activity.Cache
	guard      *objectguard.Guard
	traffic    *traffic.Meter
	peerClient *http.Client // sends requests to other agents

	frameMemory  *web.Budget // bytes of frames in transit
	objectMemory *web.Budget // bytes of memory for object transfers
	answers      *web.Budget // bytes of large answers
	listings     *web.Budget // scans of all keys of a cluster

	// stopping is canceled when Shutdown begins, which ends streams and blocking requests.
	stopping context.Context
	stop     context.CancelFunc
}

func newSharedDeps(cfg *Config) (s sharedDeps, err error) {
	s = sharedDeps{
		clusters: clusterpool.New(frames.Config{Password: cfg.Password, Sentinels: cfg.Sentinels, Logger: cfg.Logger}, cfg.dropMetrics),
		peerClient: &http.Client{
			Transport:     &peerauth.Transport{Prover: cfg.Prover, Next: &http.Transport{IdleConnTimeout: idleTimeout, DialContext: cfg.dialOther}},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }, // agents never redirect
		},
		frameMemory: web.NewBudget(maxFrameBytes), objectMemory: web.NewGradedBudget(web.MaxTransferMemory),
		answers: web.NewBudget(web.MaxAnswerBytes), listings: web.NewBudget(maxListings),
	}
	s.stopping, s.stop = context.WithCancel(context.Background())
	s.traffic = traffic.NewMeter(func() *state.View { return cfg.Store.View() })
	s.samples = activity.NewCache(s.clusters, s.listings, cmp.Or(cfg.ActivityTimeout, activity.Timeout))
	s.guard = objectguard.New(objectguard.Config{
		View: func() *state.View { return cfg.Store.View() }, Memory: s.samples.Memory, Usage: cfg.usage,
		Transfers: s.objectMemory,
	})
	s.planner = placement.NewPlanner(cfg.Driver, cfg.Members, s.clusters)
	if raft, reachesAgents := cfg.Raft.(placement.Raft); reachesAgents {
		s.planner.AskLeader(raft)
	}
	s.control = control.New(control.Config{
		Planner: s.planner, Unstored: cfg.Unstored, DiscardUnstored: cfg.DiscardUnstored,
		Node: cfg.Node, Store: cfg.Store, Sync: cfg.Sync, Specs: cfg.Specs, CheckStorage: cfg.CheckStorage, Sentinels: cfg.Sentinels, Backups: cfg.Backups,
		Nodes: cfg.Nodes, Consumers: cfg.Consumers, Groups: cfg.Groups, Tokens: cfg.Tokens, Members: cfg.Members,
		Clusters: s.clusters, Others: s.peerClient, Stopping: s.stopping, Buckets: cfg.Buckets, Driver: cfg.Driver,
		CheckPodDatabase: cfg.CheckPodDatabase, CopyNodes: cfg.CopyNodes, IsPersonal: cfg.IsPersonal,
	})
	s.web, err = web.New(web.Config{
		Node: cfg.Node, Tokens: cfg.Tokens, PageHosts: cfg.PageHosts, AuditFile: cfg.AuditFile, Members: cfg.Members,
		Ready: cfg.Ready, Logger: cfg.Logger, Registerer: cfg.Registerer,
		Deployment: func() string { return cfg.Store.Deployment() }, Freshen: s.control.Freshen, Traffic: s.traffic,
		Advice:  personal.Advice(cfg.IsPersonal),
		Answers: s.answers, MaxStreams: min(maxStreams, int64(cfg.connections())/2), Stopping: s.stopping,
	})
	if err != nil {
		return s, err
	}

	cfg.Tokens.UseStore(web.TokenStore{
		View: func() *state.View { return cfg.Store.View() }, Ready: s.web.CheckReady,
		Leader: catchup.New(func(ctx context.Context) error { return cfg.Store.CatchUp(ctx) }),
	})
	return s, nil
}

// authority returns the CA certificates of Redis and Sentinel, or nil.
func (cfg *Config) authority() *redisdial.Authority {
	if cfg.Sentinels == nil {
		return nil
	}
	return cfg.Sentinels.Dialer().Authority
}

// usage returns the bytes of a persistent instance.
func (cfg *Config) usage(ctx context.Context, id wire.FrameDBID) (int64, error) {
	return cfg.Objects.Usage(ctx, id)
}

// dropMetrics drops the metrics of a removed cluster.
func (cfg *Config) dropMetrics(name wire.ClusterName) {
	if cfg.Counters != nil {
		cfg.Counters.Forget(name)
	}
}

// areas holds the handlers. Each area gets only what it uses, and none knows another.
type areas struct {
	routing *routingapi.Service
	config  *configapi.Service
	status  *status.Service
	frames  *frameapi.Service
	ingest  *ingestapi.Service
	objects *objectapi.Service
	bodies  *bodyapi.Service
	buckets *s3.Handler // has a listener of its own

	cameraAreas
	jobAreas
}

func newAreas(cfg *Config, s *sharedDeps) areas {
	buckets := s3.New(s3.Config{
		Store: cfg.Store, Objects: cfg.Objects, Tokens: cfg.Tokens, Logger: cfg.Logger, Web: s.web, Control: s.control, Memory: s.objectMemory,
		URL: cfg.S3URL, Domains: cfg.S3Domains, Origins: cfg.S3Origins, Guard: s.guard, Traffic: s.traffic, Stopping: s.stopping,
		Buckets: cfg.Buckets,
	})
	ingest := ingestapi.New(ingestapi.Config{
		Node: cfg.Node, Store: cfg.Store, Ingest: cfg.Ingest, Logger: cfg.Logger, Web: s.web, Control: s.control,
		Connections: cfg.connections(), Stopping: s.stopping,
	})
	scaler := thumbnail.NewScaler()
	cameraWing := newCameraAreas(cfg, s, ingest)
	jobWing := newJobAreas(cfg, s)

	return areas{
		cameraAreas: cameraWing,
		jobAreas:    jobWing,
		routing: routingapi.New(routingapi.Config{
			Driver: cfg.Driver, Namespace: cfg.Namespace, Store: cfg.Store, Control: s.control, Clusters: s.clusters,
			Planner: s.planner,
		}),
		config: configapi.New(configapi.Config{
			Driver: cfg.Driver, Namespace: cfg.Namespace, Nodes: cfg.Nodes,
			Node: cfg.Node, Ingest: ingest.Status,
			Password: cfg.Password, Store: cfg.Store, Raft: cfg.Raft, GiveUpNode: cfg.GiveUpNode, Web: s.web, Control: s.control, Stopping: s.stopping,
			Planner: s.planner, Usage: cfg.usage, Tokens: cfg.Tokens,
		}),
		status: status.New(status.Config{
			Node: cfg.Node, Version: cfg.Version, Driver: cfg.Driver, Socket: cfg.Socket, SocketDir: cfg.SocketDir, StartedAt: cfg.StartedAt,
			Password: cfg.Password, OtherPasswords: cfg.OtherPasswords, Authority: cfg.authority(), Store: cfg.Store, Sync: cfg.Sync, Tokens: cfg.Tokens,
			Members: cfg.Members, Findings: cfg.Findings, Senders: ingest.Findings, Ingest: ingest.Status, Ready: cfg.Ready, Gatherer: cfg.Gatherer, S3URL: cfg.S3URL,
			Kubernetes: cfg.Nodes != nil, Objects: cfg.Objects, Control: s.control, Activity: s.samples, Uploads: buckets.Findings, Others: s.peerClient, Stopping: s.stopping,
			Stores: cfg.Buckets.Stores().Names(), Jobs: jobWing.jobs.Findings, Traffic: s.traffic, IsPersonal: cfg.IsPersonal,
		}),
		frames: frameapi.New(frameapi.Config{
			Store: cfg.Store, Counters: cfg.Counters, Control: s.control, Clusters: s.clusters, Activity: s.samples, JPEGs: cameraWing.jpegs, Scaler: scaler,
			Node: cfg.Node, ReadLocal: cfg.ReadLocal, Offer: cfg.Offer, Memory: s.frameMemory, Listings: s.listings, Stopping: s.stopping,
		}),
		ingest: ingest, buckets: buckets,
		bodies: bodyapi.New(bodyapi.Config{View: func() *state.View { return cfg.Store.View() }, Buckets: cfg.Buckets}),
		objects: objectapi.New(objectapi.Config{
			Objects: cfg.Objects, Backups: cfg.Backups, Logger: cfg.Logger, Web: s.web, Memory: s.objectMemory, Guard: s.guard, Stopping: s.stopping,
			Buckets: cfg.Buckets, Node: cfg.Node, Control: s.control, FFmpeg: cameraWing.ffmpeg, Scaler: scaler, View: cfg.Store.View,
		}),
	}
}
