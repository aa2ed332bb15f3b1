package httpapi

import (
	"cmp"
	"time"

	"github.com/framedb/framedb/httpapi/ingestapi"
	"github.com/framedb/framedb/httpapi/objectapi"
	"github.com/framedb/framedb/httpapi/thumbnail"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/cameras/api/cameraapi"
	"github.com/framedb/framedb/internal/cameras/api/groupapi"
	"github.com/framedb/framedb/internal/cameras/api/recordingapi"
	"github.com/framedb/framedb/internal/cameras/rawjpeg"
	"github.com/framedb/framedb/internal/cameras/video"
)

// CamerasConfig is the part of Config that only cameras, recordings and consumer groups use.
type CamerasConfig struct {
	Consumers groupapi.Consumers
	Groups    groupapi.Groups // nil disables changes of groups
	// FFmpeg names the program that serves recordings and thumbnails of videos; empty for the one in PATH.
	FFmpeg string
	// ThumbnailTimeout limits the time of ffmpeg for one thumbnail. 0 means the default. Tests set it.
	ThumbnailTimeout time.Duration
}

// cameraAreas holds the handlers of internal/cameras.
type cameraAreas struct {
	cameras  *cameraapi.Service
	groups   *groupapi.Service
	recorded *recordingapi.Service

	// The store's areas use these for JPEGs of raw frames and for thumbnails. They also work without them.
	jpegs  func() web.JPEGEncoder
	ffmpeg thumbnail.FFmpeg
}

func newCameraAreas(cfg *Config, s *sharedDeps, ingest *ingestapi.Service) cameraAreas {
	encoders := &rawjpeg.Pool{FFmpeg: cfg.FFmpeg}
	jpegs := func() web.JPEGEncoder { return encoders.Open() }

	return cameraAreas{
		cameras: cameraapi.New(cameraapi.Config{
			Node: cfg.Node, Store: cfg.Store, Logger: cfg.Logger, Control: s.control, Planner: s.planner,
			IngestStatus: ingest.Status, Stopping: s.stopping,
		}),
		groups: groupapi.New(groupapi.Config{
			Node: cfg.Node, Store: cfg.Store, Consumers: cfg.Consumers, Groups: cfg.Groups, Web: s.web, Control: s.control, Clusters: s.clusters, Stopping: s.stopping,
			JPEGs: jpegs,
		}),
		recorded: recordingapi.New(recordingapi.Config{
			Node: cfg.Node, FFmpeg: cfg.FFmpeg, Store: cfg.Store, Objects: cfg.Objects, Logger: cfg.Logger, Stopping: s.stopping,
			Control: s.control, Activity: s.samples,
		}),
		jpegs: jpegs,
		ffmpeg: thumbnail.FFmpeg{
			Program: cfg.FFmpeg, Timeout: cmp.Or(cfg.ThumbnailTimeout, objectapi.PosterTimeout),
			ShrinkPhoto: video.ShrinkPhoto, Poster: video.Poster,
		},
	}
}

func (s *Server) cameraRoutes() []web.Route {
	return []web.Route{
		web.Reader.Get("/v1/cameras", s.cameras.ListCameras),
		web.Admin.Post("/v1/cameras/:source", web.Strict(s.cameras.AddCamera, "url")),
		web.Admin.Patch("/v1/cameras/:source", web.Strict(s.cameras.UpdateCamera)),
		web.Admin.Delete("/v1/cameras/:source", s.cameras.RemoveCamera),
		web.Admin.Post("/v1/ingestions/:source/compare", web.Strict(s.cameras.CompareCamera, "url")),
		web.Admin.Put("/v1/ingestions/:source/record", web.Strict(s.cameras.StartRecording)),
		web.Admin.Delete("/v1/ingestions/:source/record", s.cameras.StopRecording),

		web.Reader.Get("/v1/recordings/:source", s.recorded.Video).Narrow(web.SourceInPath),
		web.Reader.Get("/v1/recordings/:source/ranges", s.recorded.Ranges).Narrow(web.SourceInPath),
		web.Reader.Get("/v1/recordings/:source/frames", s.recorded.Frames).Narrow(web.SourceInPath),
		web.Reader.Get("/v1/recordings/:source/results", s.recorded.Results).Narrow(web.SourceInPath),
		web.Reader.Get("/v1/recordings/:source/cut", s.recorded.Cut).Narrow(web.SourceInPath),
		web.Reader.Get("/v1/recordings/:source/jobs", s.recorded.Jobs).Narrow(web.SourceInPath),
		web.Reader.Get("/v1/recordings/:source/marks", s.recorded.Marks).Narrow(web.SourceInPath),
		web.Reader.Get("/v1/unstored", s.recorded.Unstored),
		web.Admin.Delete("/v1/unstored", s.recorded.DiscardUnstored),
		web.Reader.Get("/v1/recorded-stages", s.recorded.ListStages),
		web.Admin.Post("/v1/recorded-stages", web.Strict(s.recorded.StartStage, "stage", "instance")),
		web.Admin.Delete("/v1/recorded-stages/:stage", s.recorded.StopStage),

		web.Writer.Get("/v1/consume", s.groups.Consume).Narrow(web.AnyScope).ForConsumers(),
		web.Writer.Put("/v1/runs/:source", web.Strict(s.groups.PutRun, "run")).Narrow(web.SourceInPath),
		web.Reader.Get("/v1/groups", s.groups.ListGroups),
		web.Admin.Post("/v1/groups", web.Strict(s.groups.CreateGroup, "group", "sources")),
		web.Reader.Get("/v1/groups/:name", s.groups.GetGroup),
		web.Admin.Patch("/v1/groups/:name", web.Strict(s.groups.UpdateGroup)),
		web.Admin.Delete("/v1/groups/:name", s.groups.RemoveGroup),

		web.Reader.Get("/v1/backlog/groups", s.groups.GroupBacklogs),
		web.Reader.Get("/v1/backlog/sources", s.groups.SourceBacklogs),
		web.Reader.Get("/v1/backlog/behind", s.groups.SourcesBehind),
	}
}
