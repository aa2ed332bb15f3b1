package cameraapi

import (
	"cmp"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/raftstore/state"
)

// applySettings lays the named settings over spec, which must have a camera, and validates the result.
func applySettings(v *state.View, source wire.SourceID, spec *wire.IngestionSpec, in *wire.CameraSettings) error {
	stored, _ := v.Camera(source)
	if err := applyAddress(spec.Camera, stored, in); err != nil {
		return err
	}

	if in.Node != nil && *in.Node != "" {
		if _, known := v.Node(*in.Node); !known {
			return wire.InField("node", wire.Errorf(wire.CodeNotFound, "node %.100q is unknown: see framedb node list", *in.Node))
		}
	}
	setIfNamed(&spec.Camera.Node, in.Node)
	if isSet(in.CA) || isSet(in.Insecure) {
		spec.Camera.CA, spec.Camera.Insecure = "", false
	}
	setIfNamed(&spec.Camera.CA, in.CA)
	setIfNamed(&spec.Camera.Insecure, in.Insecure)

	if in.Record != "" || in.RecordKeep != nil || isSet(in.RecordOnly) || isSet(in.RecordURL) || isSet(in.RecordOffset) {
		if err := recordIn(v, spec, in.Record); err != nil {
			return err
		}
	}
	if spec.Record != nil {
		setIfNamed(&spec.Record.Keep, in.RecordKeep)
		setIfNamed(&spec.Record.Only, in.RecordOnly)
		if err := applyRecordURL(v, source, spec.Record, in); err != nil {
			return err
		}
	}
	if isOnlyRecorded(spec) {
		rotate := spec.Rotate
		clearDecoding(spec)
		spec.Rotate = rotate
	}

	setIfNamed(&spec.FPS, in.FPS)
	setIfNamed(&spec.Sizes, in.Sizes)
	setIfNamed(&spec.Keyframes, in.Keyframes)
	setIfNamed(&spec.Rotate, in.Rotate)
	setIfNamed(&spec.OnDemand, in.OnDemand)
	spec.Pixels = cmp.Or(in.Pixels, spec.Pixels)
	spec.Fit = cmp.Or(in.Fit, spec.Fit)
	return spec.Validate()
}

func setIfNamed[T any](setting, named *T) {
	if named != nil {
		*setting = *named
	}
}

// isSet reports whether a setting is named, and not as its default.
func isSet[T comparable](named *T) bool {
	var zero T
	return named != nil && *named != zero
}

// clearDecoding resets the settings of a camera's pictures.
func clearDecoding(spec *wire.IngestionSpec) {
	spec.FPS, spec.Keyframes, spec.OnDemand = 0, false, false
	spec.Pixels, spec.Rotate, spec.Fit = "", 0, ""
}

// applyAddress sets the URL and the login. What is not named comes from the stored address, but
// a stored secret never goes to another host.
func applyAddress(camera *wire.IngestCamera, stored wire.CameraAddress, in *wire.CameraSettings) error {
	camera.URL = cmp.Or(in.URL, camera.URL)
	setIfNamed(&camera.Login, in.Login)
	address, err := camera.Address()
	if err != nil {
		return err
	}

	lacksLogin := address.Login == "" && stored.Login != ""
	switch {
	case address.IsMasked() && address.String() != stored.String():
		return wire.InField("url", wire.Errorf(wire.CodeInvalidArgument, "%s is a shortened URL: give the whole one", address))
	case lacksLogin && in.Login == nil && !video.SameServer(address, stored):
		return wire.InField("login", wire.Errorf(wire.CodeMissingField, "the stored login is only for %s: give it again, or an empty one for none", stored))
	case lacksLogin && in.Login == nil && !address.IsMasked():
		camera.URL = address.Scheme + "://" + stored.EscapedLogin() + "@" + address.Host + address.Path
	case lacksLogin && in.Login != nil && address.IsMasked():
		camera.URL = stored.Scheme + "://" + stored.Host + stored.Path // the masked form would keep the login
	}
	return nil
}

// inCameraField rewrites an error to name a field of wire.CameraSettings.
func inCameraField(err error) error {
	return renameField(err, map[string]string{
		"camera.url": "url", "camera.login": "login", "camera.ca": "ca", "camera.insecure": "insecure", "camera.node": "node",
		"record.instance": "record", "record.keep_ms": "record_keep_ms", "record.only": "record_only",
		"record.url": "record_url", "record.offset_ms": "record_offset_ms",
	})
}
