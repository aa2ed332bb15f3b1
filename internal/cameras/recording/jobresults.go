package recording

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

// The job NAME on recordings stores a result for each segment of a camera, with lines as those of the
// stage NAME. Its key is jobRoot, NAME, a slash and the segment's key, so those of a camera sort by time.
// They count as segments of the source NAME.CAMERA. internal/jobs writes them.
const (
	// ContentSkipped marks the empty result for a segment that the live stage has covered.
	ContentSkipped = "application/vnd.framedb.skipped"
	// MetaJobVersion is the metadata that names the version of a job's result.
	MetaJobVersion = "job-version"

	jobRoot       = "results/"
	maxDefinition = 1 << 20
	// maxLead bounds how much earlier than its frames a job's result takes the place of the live ones.
	maxLead = 20 * time.Millisecond
)

// JobResults says which results of a job a search finds.
type JobResults int

const (
	// PresentJobResults are those of the job's version, and those that have outlived their segments.
	PresentJobResults JobResults = iota
	NoJobResults
	allJobResults
)

// PeriodOfPictures returns the period of an object that is a segment of video or of frames.
func PeriodOfPictures(o *objects.Info) (wire.Period, bool) {
	s, isSegment := segmentOf("", o)
	return s.Period, isSegment && !isResults(s)
}

// KeysOf returns two texts between which lie the keys of a source's segments in a period.
func KeysOf(source wire.SourceID, p wire.Period) (after, last string) {
	after, last = recorded.PrefixOf(source), recorded.PrefixOf(source)+"~"
	if !p.From.IsZero() {
		after = recorded.KeyAt(source, p.From.Add(-longestSegment))
	}
	if to := p.To.Add(keySlack); !p.To.IsZero() && to.UTC().Year() <= 9999 {
		last = recorded.KeyAt(source, to)
	}
	return after, last
}

// DescribeJobResult copies what readers need from a segment's metadata to that of its result.
func DescribeJobResult(result, segment map[string]string) {
	for _, name := range []string{metaStart, metaEnd, metaFrames, metaNode} {
		if value, found := segment[name]; found {
			result[name] = value
		}
	}
}

// PeriodOfJobResult returns the period of an object that DescribeJobResult has described.
func PeriodOfJobResult(o *objects.Info) (wire.Period, bool) {
	s, isResult := jobResultOf("", o)
	return s.Period, isResult
}

func jobResultOf(id wire.FrameDBID, o *objects.Info) (Segment, bool) {
	rest, isBelow := strings.CutPrefix(string(o.Key), jobRoot)
	_, input, _ := strings.Cut(rest, "/")
	_, _, isOfSegment := recorded.ParseKey(objects.Key(input))

	s := Segment{Kind: wire.RecordedResults, Instance: id, Key: string(o.Key), Bytes: o.Size}
	s.Node = wire.NodeName(o.User[metaNode])
	isValid := readExtent(&s, o.User)
	return s, isBelow && isOfSegment && isValid
}

func isOfJob(s *Segment) bool { return strings.HasPrefix(s.Key, jobRoot) }

// jobOf returns the folder of the job whose results count for a source, and their camera.
func (in Instance) jobOf(source wire.SourceID) (folder string, camera wire.SourceID, found bool) {
	name, origin, isStage := strings.Cut(string(source), ".")
	return jobRoot + name + "/", wire.SourceID(origin), isStage && in.JobResults != NoJobResults
}

// eachJobResult is like eachSegment, for the results of the job that has the name of a source's stage.
func (in Instance) eachJobResult(ctx context.Context, source wire.SourceID, p wire.Period, f func(Segment)) error {
	folder, camera, hasJob := in.jobOf(source)
	if !hasJob {
		return nil
	}

	filter := jobFilter{in: in, folder: folder, camera: camera, period: p}
	if err := filter.each(ctx, folder, func(*objects.Info) {}, f); err != nil {
		return err
	}
	return filter.eachPartial(ctx, f)
}

// each calls f for the results in a folder that count. It first shows each object to note.
func (j *jobFilter) each(ctx context.Context, folder string, note func(*objects.Info), f func(Segment)) error {
	var failure error
	err := j.in.eachListed(ctx, folder, j.camera, j.period, func(id wire.FrameDBID, o *objects.Info) (Segment, bool) {
		note(o)
		s, counts := jobResultOf(id, o)
		if counts && failure == nil && j.in.JobResults != allJobResults {
			counts, failure = j.isPresent(ctx, o)
		}
		return s, counts && failure == nil
	}, f)
	return errors.Join(err, failure)
}

// jobFilter judges the results of one listing. It reads what it needs for that only once, and on demand.
type jobFilter struct {
	in     Instance
	folder string
	camera wire.SourceID
	period wire.Period

	version  *string         // of the job
	segments map[string]bool // the keys of the camera's in the period
}

func (j *jobFilter) isPresent(ctx context.Context, result *objects.Info) (bool, error) {
	if result.ContentType == ContentSkipped {
		return false, nil
	}

	if j.version == nil {
		version, err := j.in.versionOfJob(ctx, j.folder)
		if err != nil {
			return false, err
		}
		j.version = &version
	}
	if result.User[MetaJobVersion] == *j.version {
		return true, nil
	}

	if j.segments == nil {
		j.segments = map[string]bool{}
		if err := j.in.eachListed(ctx, "", j.camera, j.period, segmentOf, func(s Segment) { j.segments[s.Key] = true }); err != nil {
			return false, err
		}
	}
	_, segment, _ := strings.Cut(strings.TrimPrefix(string(result.Key), jobRoot), "/")
	return !j.segments[segment], nil
}

// versionOfJob reads a job's definition. It returns "" if there is none.
func (in Instance) versionOfJob(ctx context.Context, folder string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, in.Patience)
	defer cancel()

	text, _, err := in.Store.ReadAll(ctx, objects.Key(strings.TrimSuffix(folder, "/")+".json"), maxDefinition)
	if err != nil && !errors.Is(err, wire.ErrNotFound) {
		return "", err
	}

	var definition struct{ Version string }
	json.Unmarshal(text, &definition) // another program's object has no version
	return definition.Version, nil
}

// replaced returns the periods in which the results of a job take the place of those in s. They replace
// a stage's. If two nodes have recorded the same seconds, the result for the earlier segment counts.
func replaced(s *Segment, ofJob []Segment) (periods []wire.Period) {
	first, _ := slices.BinarySearchFunc(ofJob, s.From.Add(-longestSegment), func(other Segment, t time.Time) int {
		return other.From.Compare(t)
	})

	for _, other := range ofJob[first:] {
		isItself := other.Key == s.Key && other.Instance == s.Instance
		if isItself || other.From.After(s.To.Add(maxLead)) {
			break
		}
		if isOfJob(s) && other.Node == s.Node && other.Key != s.Key {
			continue // one node's segments overlap only after its clock was set back
		}

		// The stage's time of a frame may be a millisecond earlier, so the limits lie between two frames.
		lead := min(interval(&other)/2, maxLead)
		if p := (wire.Period{From: other.From.Add(-lead), To: other.To.Add(-lead)}); overlaps(s, p) {
			periods = append(periods, p)
		}
	}
	return periods
}
