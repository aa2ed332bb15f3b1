package jobs

import (
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/objectdir"
)

// survey is what a listing of one bucket has found beside a job's inputs. It does not change after that listing.
type survey struct {
	selection wire.JobSelection
	// unselected counts objects, and ofLinks the names that are none.
	unselected objectdir.LeftOut
	ofLinks    []wire.LeftOut
	unmatched  unmatchedPatterns
}

// newSurvey gets the path of a job on a directory, or "".
func newSurvey(id ID, d *definition, directory string) *survey {
	return &survey{selection: d.JobSelection, unmatched: newUnmatchedPatterns(id, d, directory)}
}

// note gets the name of each object below the job's folder.
func (s *survey) note(name string, isInput bool) {
	s.unmatched.note(name)

	switch {
	case isInput:
	case isExcluded(s.selection, name):
		s.unselected.AddReason(wire.LeftOutExcluded, 1)
	default:
		s.unselected.AddFile(name)
	}
}

// noteAmongResults gets the name of each object that the job selects and cannot take.
func (s *survey) noteAmongResults(name string) {
	s.unmatched.note(name)
	s.unselected.AddReason(objectdir.LeftOutAmongResults, 1)
}

// surveys has the survey of each bucket of a job. That of a bucket which is still being counted is nil.
type surveys []*survey

// addTo says nothing until all buckets have been counted.
func (all surveys) addTo(progress *wire.JobProgress) {
	if len(all) > 0 && !slices.Contains(all, nil) {
		progress.LeftOut, progress.Unmatched = all.leftOut(), strings.Join(all.warnings(), "\n")
	}
}

func (all surveys) leftOut() string {
	var total objectdir.LeftOut
	for _, s := range all {
		total.Add(&s.unselected)
		for _, left := range s.ofLinks {
			total.AddReason(left.Reason, left.Count)
		}
	}
	return total.String()
}
