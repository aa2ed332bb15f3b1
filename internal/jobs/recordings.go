package jobs

import (
	"cmp"
	"context"
	"path"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/lib/listing"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

// A job on recordings has Frames, and the folder of all recordings. Its inputs are the segments of pictures.
// Their results outlive them, and package recording reads those by time.
// They replace the results of the recorded stage with the job's name, also if the job has a narrow token.

const (
	// segmentsAtOnce is how many segments in a row a worker gets, so that a tracker seldom starts again.
	segmentsAtOnce = 30
	// fillAge is how old a segment must be before anybody judges whether the live stage has covered it.
	fillAge = time.Minute
)

func (d *definition) isOnRecordings() bool { return d.Frames != nil && d.Folder == recorded.Folder }

func (d *definition) period() wire.Period { return wire.Period{From: d.From, To: d.To} }

func (d *definition) selectsCamera(camera string) bool {
	matches, _ := path.Match(cmp.Or(d.Cameras, "*"), camera) // checkSelection has seen the pattern
	return matches
}

func (d *definition) selectsPeriod(p wire.Period) bool {
	return p.To.After(d.From) && (d.To.IsZero() || p.From.Before(d.To))
}

// selectsSegment is true for each input of any other job.
func (d *definition) selectsSegment(input *bodies.Entry) bool {
	if !d.isOnRecordings() {
		return true
	}

	camera, isSegment := recorded.SourceOf(input.Key)
	if !isSegment || !d.selectsCamera(string(camera)) {
		return false
	}
	if input.Damaged { // it has no metadata, and fails by name
		return !strings.HasSuffix(string(input.Key), recorded.Extension(wire.RecordedResults))
	}

	period, hasPictures := recording.PeriodOfPictures(&input.Info)
	return hasPictures && d.selectsPeriod(period) && (!d.Fill || time.Since(period.To) >= fillAge)
}

// isSkip reports whether a result only says that the live stage has covered its segment.
func (d *definition) isSkip(result *bodies.Entry) bool {
	return d.isOnRecordings() && result.ContentType == recording.ContentSkipped
}

// outlives reports whether a result stays without its input.
func (d *definition) outlives(result *bodies.Entry) bool {
	return d.isOnRecordings() && !d.isSkip(result)
}

// ofCameras yields the objects whose keys are a folder and a key with the prefix. It seeks past the other
// cameras, and past most of the time outside the period.
func (s selection) ofCameras(ctx context.Context, folder, prefix string) entries {
	return func(yield func(*bodies.Entry, error) bool) {
		c := cursor{bucket: s.bucket, prefix: folder + prefix}

		for next := folder + s.from; ; {
			entry, err := c.seek(ctx, next)
			if err != nil {
				yield(nil, err)
			}
			if entry == nil {
				return
			}

			key := strings.TrimPrefix(string(entry.Key), folder)
			camera, _, isInFolder := strings.Cut(strings.TrimPrefix(key, recorded.Folder), "/")
			first, last := recording.KeysOf(wire.SourceID(camera), s.definition.period())

			switch {
			case !isInFolder:
				next = after(entry.Key)
			case !s.definition.selectsCamera(camera) || key > last:
				next = folder + listing.Beyond(recorded.Folder+camera+"/")
			case key < first:
				next = folder + first
			case yield(entry, nil):
				next = after(entry.Key)
			default:
				return
			}
		}
	}
}

// keptResults is like results, but also yields those that have outlived their segments, whatever their versions.
func (s selection) keptResults(ctx context.Context) entries {
	return func(yield func(*bodies.Entry, error) bool) {
		kept := s.keptIn(ctx, jobwire.ResultsFolder(s.definition.Name))
		if s.withPartial {
			kept = withPartials(kept, s.keptIn(ctx, jobwire.PartialFolder(s.definition.Name)))
		}

		for result, err := range kept {
			if !yield(result, err) || err != nil {
				return
			}
		}

		for _, err := range s.results(ctx) { // which counts the missing ones
			if err != nil {
				yield(nil, err)
			}
		}
	}
}

// keptIn yields the whole or the partial ones of keptResults, as the folder says.
func (s selection) keptIn(ctx context.Context, folder string) entries {
	return func(yield func(*bodies.Entry, error) bool) {
		d := s.definition
		inputs := cursor{bucket: s.bucket, prefix: d.Folder}

		for result, err := range s.ofCameras(ctx, folder, d.Folder) {
			var input *bodies.Entry
			if err == nil {
				input, err = inputs.find(ctx, strings.TrimPrefix(string(result.Key), folder))
			}
			if err != nil {
				yield(nil, err)
				return
			}

			period, isResult := recording.PeriodOfJobResult(&result.Info)
			isChosen := isResult && d.selectsPeriod(period) && s.scope.Allows(result.Key) &&
				isSelected(d.JobSelection, strings.TrimPrefix(string(result.Key), folder+d.Folder))
			if isChosen && d.outlives(result) && (input == nil || d.isFor(result, input)) && !yield(result, nil) {
				return
			}
		}
	}
}

func errNoSegments(id ID, d *definition) error {
	what := "no segment"
	if d.Fill {
		what += " that is a minute old"
	}
	if d.period() != (wire.Period{}) {
		what += " in that period"
	}

	return wire.InField("folder", wire.Errorf(wire.CodeNotFound,
		"the recording of %s in %s has %s: framedb recording list shows its ranges. With the option follow, the job waits for segments",
		cmp.Or(d.Cameras, "*"), id.Bucket, what))
}
