package capture

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/client/wire"
)

// fetcher is the intake.Fetcher of one camera. Its status outlives each cameraRun.
type fetcher struct {
	*Cameras
	settings settings
	service  *ingest.Service
	source   wire.SourceID
	log      *slog.Logger

	mu     sync.Mutex
	status fetchStatus // guarded by mu
}

type fetchStatus struct {
	Camera  wire.CameraStatus // without URL and Node
	Trouble error             // why frames are missing now
}

// Run implements intake.Fetcher.
func (f *fetcher) Run(ctx context.Context) {
	if f.settings.Pinned {
		f.runCamera(ctx)
	} else {
		f.runMovable(ctx)
	}
}

// Status implements intake.Fetcher. It reports a source without a target even before its first frame arrives.
func (f *fetcher) Status() wire.IngestInput {
	st := f.current()
	camera := &st.Camera
	camera.URL, camera.Node = f.settings.Address.String(), f.cfg.Node
	camera.State = cmp.Or(camera.State, wire.CameraConnecting)
	camera.RawBytes = rawBytes(cmp.Or(f.settings.Sizes, camera.Size))
	camera.ModifyIndex = f.settingsIndex()

	out := wire.IngestInput{Source: f.source, Camera: camera}
	if st.Trouble == nil && !f.settings.Record.Only { // such a camera has no frames to route
		_, st.Trouble = f.service.Route(f.source)
	}
	if st.Trouble != nil {
		out.Trouble = st.Trouble.Error()
	}
	return out
}

// settingsIndex returns the ModifyIndex of the camera's settings, or 0 if it runs with earlier ones.
func (f *fetcher) settingsIndex() uint64 {
	v := f.cfg.View()
	row, found := v.Ingestion(f.source)
	if !found || row.Camera == nil || settingsOf(v, row) != f.settings {
		return 0
	}
	return row.ModifyIndex
}

// rawBytes returns the length of a frame in bgr24. Spaces separate its sizes.
func rawBytes(sizes string) (n int64) {
	for size := range strings.FieldsSeq(sizes) {
		var width, height int64
		fmt.Sscanf(size, "%dx%d", &width, &height) // the sizes are valid
		n += 3 * width * height
	}
	return n
}

// suspended reports that the camera is not running, and why.
func (f *fetcher) suspended(cause string) {
	f.update(func(s *fetchStatus) {
		s.Camera.State, s.Camera.Cause, s.Camera.FPS, s.Trouble = wire.CameraDown, cause, 0, errors.New(cause)
	})
}

func (f *fetcher) current() fetchStatus {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.status
}

func (f *fetcher) update(change func(*fetchStatus)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change(&f.status)
}
