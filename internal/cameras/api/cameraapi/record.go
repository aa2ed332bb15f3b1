package cameraapi

import (
	"cmp"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/persistent/recorded"
	"github.com/framedb/framedb/raftstore/state"
)

// StartRecording starts or changes a source's recording, and keeps its other settings.
func (s *Service) StartRecording(c *gin.Context, in *wire.StartRecording) (web.Reply, error) {
	source, err := web.PathName[wire.SourceID](c, "source")
	if err != nil {
		return web.Reply{}, err
	}

	row, err := s.edit(c, source, in, func(v *state.View, spec *wire.IngestionSpec) error {
		if err := recordIn(v, spec, in.Instance); err != nil {
			return err
		}
		spec.Record.Keep = cmp.Or(in.Keep, spec.Record.Keep)
		if spec.Camera == nil {
			return nil
		}

		row := &wire.Ingestion{Source: source, IngestionSpec: *spec}
		camera := describeCamera(v, row, s.askAgent(c, v.CameraNode(row), source))
		return checkCodec(&camera)
	})
	return web.Reply{Body: row}, renameField(err, map[string]string{"record.instance": "instance", "record.keep_ms": "keep_ms"})
}

// recordIn gives spec a recording in an instance. The empty one stands for that of its present recording.
func recordIn(v *state.View, spec *wire.IngestionSpec, instance wire.FrameDBID) error {
	const field = "record.instance"
	if instance == "" && spec.Record != nil {
		return nil
	}
	if instance == "" {
		return wire.InField(field, wire.Errorf(wire.CodeMissingField, "name the bucket that stores the recording: see framedb bucket list"))
	}
	if err := web.Check(field, instance); err != nil {
		return err
	}
	if _, found := v.Persistent(instance); !found && len(v.BucketsOf(instance)) == 0 {
		return wire.InField(field, control.UnknownBucket(instance))
	}

	spec.Record = cmp.Or(spec.Record, &wire.IngestRecord{})
	spec.Record.Instance = instance
	return nil
}

// checkCodec refuses the recording of MJPEG that only ffmpeg sees. Over HTTP, JPEGs are recorded as frames.
func checkCodec(camera *wire.Camera) error {
	if camera.Record == nil || camera.Record.URL != "" || !camera.Status.SendsJPEG || recorded.ByGroup(&camera.IngestionSpec) {
		return nil
	}
	return wire.Errorf(wire.CodeConflict, "the camera of %s streams, but %s", camera.Source, video.UnrecordableJPEG)
}

// StopRecording ends a source's recording, and keeps its other settings.
func (s *Service) StopRecording(c *gin.Context) (web.Reply, error) {
	source, err := web.PathName[wire.SourceID](c, "source")
	if err != nil {
		return web.Reply{}, err
	}

	row, err := s.edit(c, source, nil, func(v *state.View, spec *wire.IngestionSpec) error {
		if _, found := v.Ingestion(source); !found && len(v.MappingsOf(source)) == 0 {
			return wire.Errorf(wire.CodeNotFound, "source %q is neither mapped nor recorded: see framedb ingestion list", source)
		}
		if isOnlyRecorded(spec) {
			return wire.Errorf(wire.CodeConflict,
				"the camera of %s is only recorded: remove the camera, or first decode it with framedb camera update %[1]s --record-only=false", source)
		}
		spec.Record = nil
		return nil
	})
	return web.Reply{Body: row}, err
}

func isOnlyRecorded(spec *wire.IngestionSpec) bool { return spec.Record != nil && spec.Record.Only }
