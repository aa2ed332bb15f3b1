package cameraapi

import (
	"fmt"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/raftstore/state"
)

// applyRecordURL sets the URL and the offset of a recording. The empty URL also ends the offset.
func applyRecordURL(v *state.View, source wire.SourceID, record *wire.IngestRecord, in *wire.CameraSettings) error {
	setIfNamed(&record.URL, in.RecordURL)
	if record.URL == "" {
		record.Offset = 0
	}
	setIfNamed(&record.Offset, in.RecordOffset)

	stored, _ := v.RecordAddress(source)
	if address, err := record.Address(); err == nil && address.IsMasked() && address.String() != stored.String() {
		return wire.InField("record_url", wire.Errorf(wire.CodeInvalidArgument, "%s is a shortened URL: give the whole one", address))
	}
	return nil
}

// maskStoredRecordURL shortens the URL of a valid recording if it is the stored one. record may be nil.
func maskStoredRecordURL(v *state.View, source wire.SourceID, record *wire.IngestRecord) {
	if record == nil {
		return
	}

	stored, _ := v.RecordAddress(source)
	if address, err := record.Address(); err == nil && address == stored {
		record.URL = address.String()
	}
}

// recordTrouble says why the stream of a camera's recording is down, or returns "".
func recordTrouble(camera *wire.Camera) string {
	if camera.Record == nil || camera.Status.RecordState != wire.CameraDown {
		return ""
	}
	return fmt.Sprintf("its record URL %s gives no video: %s", camera.Record.URL, camera.Status.RecordTrouble)
}

// awaitRecording waits like awaitPicture for the stream of a streaming camera's recording, and notes its failure.
func (r *cameraChange) awaitRecording(camera wire.Camera) wire.Camera {
	for awaitsRecording(&camera.Status) && retry.Sleep(r.waiting, pollInterval) {
		camera = r.observe(&camera.Ingestion)
	}

	if trouble := recordTrouble(&camera); trouble != "" {
		r.note("warning: nothing is recorded, because %s", trouble)
	}
	return camera
}

func awaitsRecording(status *wire.CameraStatus) bool {
	switch {
	case status.State != wire.CameraStreaming:
		return false
	case status.RecordState == wire.CameraDown:
		return status.RecordRestarts < maxFailures && !strings.HasPrefix(status.RecordTrouble, wire.CauseLogin)
	}
	return status.RecordState == wire.CameraConnecting
}
