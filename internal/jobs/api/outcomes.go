package api

import (
	"context"
	"math"
	"net/url"
	"strconv"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/jobs"
)

// maxSearches limits the steps of searches that run at the same time. Each holds the results that it reads.
const maxSearches = 4

// ObjectOutcomes returns what each job has for the object ?key=.
func (s *Service) ObjectOutcomes(c *gin.Context) (web.Reply, error) {
	id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	if err != nil {
		return web.Reply{}, err
	}
	query, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	key := objects.Key(query.Get("key"))
	if err := web.FirstError(key.Validate(), web.ScopeOf(c).Key(key)); err != nil {
		return web.Reply{}, err
	}

	return s.scan(c, func(ctx context.Context) (any, error) {
		outcomes, err := s.jobs.OutcomesOf(ctx, id, key, scopeOf(c))
		return map[string][]jobs.Outcome{"outcomes": outcomes}, err
	})
}

// SearchOutcomes does one step of a search through a job's outcomes.
func (s *Service) SearchOutcomes(c *gin.Context) (web.Reply, error) {
	query, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}

	search, err := searchOf(query)
	if err != nil {
		return web.Reply{}, err
	}

	return scanJob(s, c, func(ctx context.Context, id jobs.ID, scope jobs.Scope) (jobs.Step, error) {
		turn, err := s.searches.Wait(ctx, 1)
		if err != nil {
			return jobs.Step{}, err
		}
		defer turn.Release()

		return s.jobs.Search(ctx, id, scope, search)
	})
}

func searchOf(query url.Values) (jobs.Search, error) {
	failed, failedErr := web.ParseFlag(query, "failed")
	count, countErr := web.ParseFlag(query, "count")
	minScore, scoreErr := parseScore(query.Get("min_score"))
	search := jobs.Search{After: query.Get("after"), Label: query.Get("label"), MinScore: minScore, Failed: failed, Count: count}

	switch {
	case failed && search.Label != "":
		return search, wire.InField("label", wire.Errorf(wire.CodeInvalidArgument, "a failure has no label: give label or failed"))
	case minScore > 0 && search.Label == "":
		return search, wire.InField("min_score", wire.Errorf(wire.CodeInvalidArgument, "a score belongs to a label: give label too"))
	}
	return search, web.FirstError(failedErr, countErr, scoreErr)
}

// parseScore returns hundredths, and 0 for the empty text.
func parseScore(text string) (int, error) {
	if text == "" {
		return 0, nil
	}

	score, err := strconv.ParseFloat(text, 64)
	hundredths := math.Round(score * 100)
	if err != nil || hundredths/100 != score || score < 0 || score > 1 {
		return 0, wire.InField("min_score", wire.Errorf(wire.CodeInvalidArgument, "%.100q is not a score: give 0 to 1, with at most two decimals", text))
	}
	return int(hundredths), nil
}
