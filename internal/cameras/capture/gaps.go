package capture

import (
	"context"
	"time"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// gapTimeout bounds the report of a gap, so that a silent cluster does not keep frames from the spool.
const gapTimeout = 3 * time.Second

// gapReporter is a Destination that tells its groups what a camera has missed.
type gapReporter interface {
	// ReportGap is groupstore.Store.ReportGap.
	ReportGap(ctx context.Context, source wire.SourceID, gap groupstore.Gap) error
}

// cameraFrame is a frame in a camera's backlog, with the gap before it.
type cameraFrame struct {
	video.Frame
	gap groupstore.Gap
}

// drop counts frames that do not enter the backlog.
func (c *cameraRun) drop(n int, cause error) {
	c.missed.Dropped += int64(n)
	c.finished(n, cause)
}

// storeFailed counts frames that were taken from the backlog in vain. A write may have succeeded
// all the same, so the groups get no number. With several targets, it is unknown which has failed.
func (c *cameraRun) storeFailed(n int, cause error) {
	if route, err := c.service.Route(c.source); err == nil && len(route.Targets) == 1 {
		c.addGap(groupstore.Gap{Restarted: true})
	}
	c.finished(n, cause)
}

// addGap notes a gap for each target that has groups.
func (c *cameraRun) addGap(gap groupstore.Gap) {
	if gap == (groupstore.Gap{}) {
		return
	}
	if c.gaps == nil {
		c.gaps = map[ingest.TargetName]groupstore.Gap{}
	}

	route, _ := c.service.Route(c.source) // without a route, there is no group
	for _, t := range route.Targets {
		if t.Groups {
			earlier := c.gaps[t.Name]
			c.gaps[t.Name] = groupstore.Gap{Dropped: earlier.Dropped + gap.Dropped, Restarted: earlier.Restarted || gap.Restarted}
		}
	}
}

// reportGaps hands the noted gaps to the targets. One that fails is tried again before the next frames.
func (c *cameraRun) reportGaps(ctx context.Context) {
	if len(c.gaps) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, gapTimeout)
	defer cancel()

	gaps := c.gaps
	c.gaps = map[ingest.TargetName]groupstore.Gap{}

	route, _ := c.service.Route(c.source) // without a route, there is no group
	for _, t := range route.Targets {
		gap, isNoted := gaps[t.Name]
		to, canReport := t.Destination.(gapReporter)
		if !isNoted || !canReport {
			continue
		}

		gap.MayHaveMoved = t.MayHaveMoved
		if err := to.ReportGap(ctx, c.source, gap); err != nil {
			c.gaps[t.Name] = groupstore.Gap{Restarted: true} // the count may have arrived
		}
	}
}
