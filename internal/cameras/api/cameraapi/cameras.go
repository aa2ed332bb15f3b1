package cameraapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

// cameraChange is one request that adds or updates a camera.
type cameraChange struct {
	*Service
	c      *gin.Context
	source wire.SourceID
	// waiting ends when the request stops waiting for a picture.
	waiting context.Context
	// mapped is the mapping that this request has made, or nil.
	mapped *wire.Mapping
	notes  []string
}

func (r *cameraChange) note(format string, args ...any) {
	r.notes = append(r.notes, fmt.Sprintf(format, args...))
}

// changeCamera checks the caller, runs change, and replies with the camera and the notes.
func (s *Service) changeCamera(c *gin.Context, status int, change func(*cameraChange) (wire.Camera, error)) (web.Reply, error) {
	source, badSource := web.PathName[wire.SourceID](c, "source")
	q, badQuery := web.QueryOf(c)
	wait, badWait := web.ParseWait(q, wire.DefaultCameraWait)
	if err := web.FirstError(badSource, badQuery, badWait, control.CheckMaySetCamera(c)); err != nil {
		return web.Reply{}, err
	}

	waiting, cancel := context.WithTimeout(c.Request.Context(), wait)
	defer cancel()
	defer context.AfterFunc(s.cfg.Stopping, cancel)()

	r := &cameraChange{Service: s, c: c, source: source, waiting: waiting}
	camera, err := change(r)
	if err == nil {
		camera = r.awaitRecording(camera)
		err = checkCodec(&camera)
	}
	camera.Notes = r.notes
	return web.Reply{Status: status, Body: camera}, inCameraField(err)
}

// AddCamera maps a source, gives it a camera, and waits for its first picture.
func (s *Service) AddCamera(c *gin.Context, in *wire.AddCamera) (web.Reply, error) {
	if err := web.FirstError(web.CheckOptional("node_tag", in.NodeTag), web.CheckOptional("cluster", in.Cluster)); err != nil {
		return web.Reply{}, err
	}

	return s.changeCamera(c, http.StatusCreated, func(r *cameraChange) (wire.Camera, error) { return r.add(in) })
}

func (r *cameraChange) add(in *wire.AddCamera) (wire.Camera, error) {
	addTo := func(v *state.View, spec *wire.IngestionSpec) error {
		return addCamera(v, r.source, spec, &in.CameraSettings)
	}

	if r.cfg.Control.IsRepeated(r.c, attemptOf(r.c, r.source, in, 0)) {
		return r.editAndAwait(in, &in.CameraSettings, addTo)
	}

	// A trial comes first, so that bad settings leave neither a cluster nor a mapping.
	v := r.cfg.Control.CurrentView(r.c)
	trial := copyOfSettings(v, r.source)
	isNew := trial.Camera == nil
	if err := addTo(v, &trial.IngestionSpec); err != nil {
		return wire.Camera{}, err
	}
	if err := r.mapSource(v, in, &trial.IngestionSpec); err != nil {
		return wire.Camera{}, err
	}

	chooses := isNew && in.Pixels == "" && !isOnlyRecorded(&trial.IngestionSpec)
	row, isGuessed, err := r.startCamera(in, &trial, chooses, addTo)
	if err != nil {
		r.undoMapping(err)
		return wire.Camera{}, err
	}

	if isGuessed {
		return r.confirmRaw(&row)
	}
	if chooses {
		return r.choosePixels(&row)
	}
	return r.awaitNamedPixels(&row, &in.CameraSettings), nil
}

// addCamera gives spec a camera. It accepts one that has these settings already, so that a
// request can be repeated.
func addCamera(v *state.View, source wire.SourceID, spec *wire.IngestionSpec, in *wire.CameraSettings) error {
	if spec.Camera == nil {
		spec.Camera, spec.OnDemand = &wire.IngestCamera{}, true
		return applySettings(v, source, spec, in)
	}

	if applySettings(v, source, spec, in) == nil {
		address, _ := spec.Camera.Address() // applySettings has checked it
		spec.Camera.URL, spec.Camera.Login = address.String(), ""
		maskStoredRecordURL(v, source, spec.Record)

		storedAddress, _ := v.Camera(source)
		stored, _ := v.Ingestion(source)
		if address == storedAddress && reflect.DeepEqual(*spec, stored.IngestionSpec) {
			return nil
		}
	}
	return wire.Errorf(wire.CodeAlreadyExists, "source %s has a camera with other settings: choose another name, or give the changes to framedb camera update %[1]s", source)
}

// UpdateCamera changes the named settings, and waits for a picture that has them.
func (s *Service) UpdateCamera(c *gin.Context, in *wire.CameraSettings) (web.Reply, error) {
	return s.changeCamera(c, http.StatusOK, func(r *cameraChange) (wire.Camera, error) {
		return r.editAndAwait(in, in, func(v *state.View, spec *wire.IngestionSpec) error {
			if spec.Camera == nil {
				return noCamera(r.source)
			}
			return applySettings(v, r.source, spec, in)
		})
	})
}

// editAndAwait is like edit, and then waits for a picture.
func (r *cameraChange) editAndAwait(
	request any, named *wire.CameraSettings, change func(*state.View, *wire.IngestionSpec) error,
) (wire.Camera, error) {
	row, err := r.edit(r.c, r.source, request, change)
	if err != nil {
		return wire.Camera{}, err
	}
	if row.Camera == nil { // it was removed before this repetition
		return wire.Camera{}, noCamera(r.source)
	}
	return r.awaitNamedPixels(&row, named), nil
}

func noCamera(source wire.SourceID) error {
	return wire.Errorf(wire.CodeNotFound, "source %q has no camera: see framedb camera list", source)
}

// RemoveCamera stops a camera. Its source is unmapped, unless it has another input.
func (s *Service) RemoveCamera(c *gin.Context) (web.Reply, error) {
	source, err := web.PathName[wire.SourceID](c, "source")
	if err != nil {
		return web.Reply{}, err
	}

	removed := wire.Camera{Ingestion: wire.Ingestion{Source: source}} // a repetition learns no more
	_, err = s.edit(c, source, nil, func(v *state.View, spec *wire.IngestionSpec) error {
		if spec.Camera == nil {
			return noCamera(source)
		}
		removed = describeCamera(v, new(copyOfSettings(v, source)), agentReport{})

		// The camera goes last, so that a request that has failed halfway can be repeated.
		if spec.Queue == nil && spec.Directory == nil {
			*spec = wire.IngestionSpec{}
			return s.unmap(c, v.MappingsOf(source)...)
		}

		removed.Notes = []string{fmt.Sprintf("%s stays mapped, because a queue or a directory feeds it too", source)}
		spec.Camera = nil
		clearDecoding(spec)
		if isOnlyRecorded(spec) {
			spec.Record = nil
		} else if spec.Record != nil {
			spec.Record.URL, spec.Record.Offset = "", 0
		}
		return nil
	})

	removed.Status.State, removed.Status.Cause = wire.CameraDown, "removed"
	return web.Reply{Body: removed}, err
}

// unmap removes mappings, except those of stages.
func (s *Service) unmap(c *gin.Context, mappings ...*wire.Mapping) error {
	for _, m := range mappings {
		if m.Stage != nil {
			continue
		}

		_, _, err := control.Propose[wire.Mapping](s.cfg.Control, c, state.RemoveMapping{Source: m.Source, NodeTag: m.NodeTag})
		if err != nil && !errors.Is(err, wire.ErrNotFound) {
			return err
		}
	}
	return nil
}
