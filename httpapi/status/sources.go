package status

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore/state"
)

// sourcesAfter returns a page of the sources that a token allows.
func sourcesAfter(v *state.View, scope *web.Scope, prefix string, after wire.SourceID, limit int) (page []wire.SourceID) {
	for len(page) < limit {
		batch := v.SourcesAfter(prefix, after, limit)
		if len(batch) == 0 {
			break
		}

		after = batch[len(batch)-1]
		page = append(page, allowed(scope, batch)...)
	}

	return page[:min(len(page), limit)]
}

func allowed(scope *web.Scope, sources []wire.SourceID) []wire.SourceID {
	return slices.DeleteFunc(sources, func(s wire.SourceID) bool { return scope.Source(string(s)) != nil })
}

// stagesOf returns the sources of the stages behind a mapping, by their distance from it.
func stagesOf(v *state.View, origin *newestReport, scope *web.Scope) []wire.SourceID {
	sources := []wire.SourceID{}
	for _, m := range placement.StagesOnTag(v, origin.Source, origin.NodeTag) {
		sources = append(sources, m.Source)
	}

	return allowed(scope, sources)
}

// resultsOf returns the sources of the recorded stages that read an origin. A stage that does not run
// may have read it, so it counts too.
func resultsOf(v *state.View, origin wire.SourceID, scope *web.Scope) (sources []wire.SourceID) {
	for _, r := range v.RecordedStages() {
		source := wire.Stage{Group: r.Stage, Origin: origin}.Source()
		if _, runs := v.Group(r.Stage); !runs || len(v.MappingsOf(source)) > 0 {
			sources = append(sources, source)
		}
	}

	return allowed(scope, sources)
}
