package cameraapi

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// A change of pixels needs a second connection, which some cameras refuse for a while. So a camera
// that sends video begins with raw pixels if they probably fit, and its first picture confirms that.

const (
	// usualSize is assumed until the first picture.
	usualSize = "1920x1080"
	// revertTimeout bounds the return to JPEG, which outlasts a canceled request.
	revertTimeout = 30 * time.Second
)

// startCamera stores the camera that addTo makes, of which trial is a copy. If chooses is set, it may
// guess that the pixels can be raw, and reports that.
func (r *cameraChange) startCamera(
	in *wire.AddCamera, trial *wire.Ingestion, chooses bool, addTo func(*state.View, *wire.IngestionSpec) error,
) (row wire.Ingestion, isGuessed bool, err error) {
	r.choosing.Lock()
	defer r.choosing.Unlock()

	camera := describeCamera(r.cfg.Control.CurrentView(r.c), trial, agentReport{})
	mayBeLocal := r.whyNotLocal(&camera) == ""
	guesses := chooses && mayBeLocal && r.rawProbablyFits(camera)

	if guesses || (mayBeLocal && trial.Pixels == wire.PixelsBGR24) {
		if err := r.makeLocal(); err != nil {
			return row, false, err
		}
	}

	row, err = r.edit(r.c, r.source, in, func(v *state.View, spec *wire.IngestionSpec) error {
		isGuessed = guesses && spec.Camera == nil // or else a concurrent request has added it
		err := addTo(v, spec)
		if isGuessed {
			spec.Pixels = wire.PixelsBGR24
		}
		return err
	})
	return row, isGuessed, err
}

// rawProbablyFits judges a camera that has sent nothing yet. One with an HTTP URL may send JPEGs.
func (r *cameraChange) rawProbablyFits(camera wire.Camera) bool {
	address, _ := camera.Camera.Address() // the trial has checked it
	if strings.HasPrefix(address.Scheme, "http") || r.waiting.Err() != nil {
		return false
	}

	sizes := camera.Sizes
	if len(sizes) == 0 {
		sizes = []string{usualSize}
	}
	for _, size := range sizes {
		var width, height int64
		_, _ = fmt.Sscanf(size, "%dx%d", &width, &height) // the trial has checked it
		camera.Status.RawBytes += 3 * width * height
	}

	camera.Status.Node = cmp.Or(camera.Status.Node, r.cfg.Node) // a new cluster has no owner yet
	return r.whyNoRoom(&camera) == ""
}

// confirmRaw waits for the first picture, and returns to JPEG unless that shows raw pixels to be safe.
func (r *cameraChange) confirmRaw(row *wire.Ingestion) (wire.Camera, error) {
	first := r.awaitPicture(row)
	jpeg, reason, err := r.switchToJPEG(&first)
	if err != nil {
		return first, err
	}
	if reason == "" {
		r.note(rawNote)
		return r.withRate(first), nil
	}

	r.note(jpegNote, reason)
	if first.Status.State == wire.CameraStreaming {
		return r.awaitSecondPicture(&jpeg, &first), nil
	}

	camera := r.observe(&jpeg)
	camera.Status, camera.Trouble = first.Status, first.Trouble
	return camera, nil
}

// switchToJPEG returns the reason against raw pixels and the new settings, or no reason.
func (r *cameraChange) switchToJPEG(camera *wire.Camera) (row wire.Ingestion, reason string, err error) {
	request := r.c.Request
	ctx, cancel := context.WithTimeout(context.WithoutCancel(request.Context()), revertTimeout)
	defer cancel()
	r.c.Request = request.WithContext(ctx)
	defer func() { r.c.Request = request }()

	r.choosing.Lock()
	defer r.choosing.Unlock()

	stored := copyOfSettings(r.cfg.Control.CurrentView(r.c), r.source)
	switch {
	case stored.Camera != nil && stored.Pixels != wire.PixelsBGR24:
		return stored, otherRequest, nil
	case camera.Status.State != wire.CameraStreaming:
		reason = unknownSize
	default:
		reason = cmp.Or(localObstacle(r.cfg.Store.View(), camera), r.whyNoRoom(camera))
	}
	if reason == "" {
		return row, "", nil
	}

	row, err = r.edit(r.c, r.source, "to JPEG", func(_ *state.View, spec *wire.IngestionSpec) error {
		if spec.Camera == nil {
			return noCamera(r.source)
		}
		spec.Pixels = ""
		return nil
	})
	if err == nil && r.ownsMapping() {
		err = r.setMetadata(groupsMetadata)
	}
	return row, reason, err
}

// ownsMapping reports whether the source's only mapping is as this request has left it.
func (r *cameraChange) ownsMapping() bool {
	mappings := r.cfg.Control.CurrentView(r.c).MappingsOf(r.source)
	return r.mapped != nil && len(mappings) == 1 && mappings[0].ModifyIndex == r.mapped.ModifyIndex
}
