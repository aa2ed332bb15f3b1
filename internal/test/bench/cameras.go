package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
)

const (
	cameras        = 64
	cameraInterval = time.Second / 25
	cameraFrames   = 100 // frames per camera in one run
	cameraRun      = cameraFrames * cameraInterval
	cameraP99      = 50 // goal for the delay of a frame, in milliseconds
)

func cameraSizes() []ingest.Size {
	return []ingest.Size{{Name: "1920x1080", Data: newData(300 << 10)}, {Name: "1280x720", Data: newData(150 << 10)}, {Name: "640x360", Data: newData(40 << 10)}}
}

func (b *bench) mapCameras(n *node, metadata json.RawMessage) (sources []wire.SourceID) {
	for i := range cameras {
		sources = append(sources, wire.SourceID(fmt.Sprint("camera-", i)))
		b.mapSource(n.api, sources[i], metadata)
	}
	return sources
}

// runCameras runs a camera for each source and returns the delays of all frames. A delay starts
// when the frame is due, even if the camera is still sending an earlier one.
func (b *bench) runCameras(sources []wire.SourceID, send func(source wire.SourceID, due time.Time) error) []time.Duration {
	delays, begin := make([][]time.Duration, len(sources)), sync.OnceValue(time.Now)
	b.timeCalls(len(sources), 0, func(i int) error {
		due := begin().Add(cameraInterval * time.Duration(i) / time.Duration(len(sources)))
		for range cameraFrames {
			time.Sleep(time.Until(due))
			err := send(sources[i], due)
			delays[i] = append(delays[i], time.Since(due))
			if err != nil || time.Since(due) > cameraRun { // the load is clearly too high
				return err
			}
			due = due.Add(cameraInterval)
		}
		return nil
	})
	return slices.Concat(delays...)
}

func p99Millis(delays []time.Duration) float64 {
	if len(delays) == 0 {
		check(errors.New("no frame arrived"))
	}
	slices.Sort(delays)
	return delays[len(delays)*99/100].Seconds() * 1e3
}
