package manifest

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

// nameCameraFiles makes the exported cameras name files for their secrets, and returns notes.
func (m *Manifest) nameCameraFiles() (notes []string) {
	for i := range m.Ingestions {
		if in := &m.Ingestions[i]; in.Camera != nil {
			in.CameraFile = "secrets/" + url.PathEscape(string(in.Source)) + ".camera"
			notes = append(notes, fmt.Sprintf("ingestion %s: its camera's URL and login are not exported: write them into %s, each on a line", in.Source, in.CameraFile))
			if in.recordURL() != "" {
				notes[len(notes)-1] += ", and the URL of its recording on the third line"
			}
		}
	}
	return notes
}

// readCameraFile replaces the camera's URL and login with those of its file.
func (in *ingestion) readCameraFile(dir string) error {
	if in.Camera == nil {
		return errors.New("it needs a camera")
	}
	text, err := readSecret(dir, in.CameraFile, "a camera's URL and login")
	if err != nil {
		return err
	}
	camera := wire.IngestCamera{Node: in.Camera.Node, CA: in.Camera.CA, Insecure: in.Camera.Insecure}
	var recordURL string
	camera.URL, text, _ = strings.Cut(text, "\n")
	camera.Login, recordURL, _ = strings.Cut(text, "\n")
	address, err := camera.Address()
	if err != nil {
		return err
	}
	if in.Camera.URL != "" && in.Camera.URL != address.String() {
		return fmt.Errorf("it names %s: give that as camera.url, or omit that field", address)
	}
	in.Camera = &camera
	return in.takeRecordURL(recordURL)
}

// CompareCameras asks the agent which of the manifest's camera secrets it has already, and masks
// those, so that a plan does not list them. A caller who may not ask leaves
// the secrets in place.
func (m *Manifest) CompareCameras(ctx context.Context, c *client.Client, d *Deployment) error {
	live := indexBy(d.ingestions, func(in ingestion) wire.SourceID { return in.Source })
	for i := range m.Ingestions {
		in, old := &m.Ingestions[i], live[m.Ingestions[i].Source].Camera
		if in.Camera == nil || old == nil || in.cameraErr != nil {
			continue
		}
		if err := in.compareRecordURL(ctx, c, new(live[in.Source])); err != nil {
			return err
		}

		address, err := in.Camera.Address()
		if err != nil || address.IsMasked() || address.String() != old.URL { // the plan reports errors
			continue
		}
		switch same, err := c.HasCamera(ctx, in.Source, in.Camera.URL, in.Camera.Login); {
		case errors.Is(err, wire.ErrForbidden):
			return nil
		case err != nil:
			return err
		case same:
			in.Camera = &wire.IngestCamera{URL: old.URL, Node: in.Camera.Node, CA: in.Camera.CA, Insecure: in.Camera.Insecure}
		}
	}
	return nil
}

// checkCamera reports whether the camera can be set, given the source's current settings.
func (p *planner) checkCamera(e entry, in, old ingestion) bool {
	stored := in.Camera != nil && old.Camera != nil && in.Camera.URL == old.Camera.URL
	if _, missing := errors.AsType[missingFile](in.cameraErr); missing && stored {
		p.note(e, invalid("camera_file", "%v; the URL and the login stay as they are", in.cameraErr))
	} else if !p.check(e, inField("camera_file", in.cameraErr)) {
		return false
	}
	if in.Camera == nil || stored {
		return true
	}
	if address, err := in.Camera.Address(); err == nil && address.IsMasked() {
		return p.check(e, invalid("camera.url", "%s stands for a stored URL, but the source has none for that host: name a camera_file with the whole URL", address))
	}
	return true
}
