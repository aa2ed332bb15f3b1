package capture

import (
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/memory/metadata"
	"github.com/framedb/framedb/raftstore/state"
)

// settings are a camera and how to decode it. A change of any field needs a new connection.
type settings struct {
	Address       wire.CameraAddress
	Trust         video.Trust
	Keyframes     bool
	Rotate        int
	Fit           wire.Fit
	FPS           float64
	Pixels        wire.Pixels
	Sizes         string // separated by spaces
	Record        wire.IngestRecord
	RecordAddress wire.CameraAddress // of Record.URL
	Pinned        bool               // it runs here whoever owns its cluster
}

func settingsOf(v *state.View, row *wire.Ingestion) settings {
	in := settings{
		Trust: video.TrustOf(row.Camera), Pinned: row.Camera.Node != "",
		FPS: row.FPS, Keyframes: row.Keyframes, Rotate: row.Rotate, Fit: row.Fit, Pixels: row.Pixels,
	}
	in.Address, _ = v.Camera(row.Source)
	if row.Record != nil {
		in.Record = *row.Record
		in.RecordAddress, _ = v.RecordAddress(row.Source)
	}
	sizes := row.Sizes
	if len(sizes) == 0 && row.Target == "" {
		for _, m := range v.MappingsOf(row.Source) {
			for _, size := range metadata.Parse(m.Metadata).Sizes {
				if wire.IsSize(size) && !slices.Contains(sizes, size) {
					sizes = append(slices.Clip(sizes), size)
				}
			}
		}
	}
	in.Sizes = strings.Join(sizes, " ")
	return in
}
