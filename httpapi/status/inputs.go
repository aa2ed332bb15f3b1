package status

import (
	"cmp"
	"net/url"
	"slices"

	"github.com/gin-gonic/gin"
	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// parallelAgents bounds the agents that are asked for their inputs at the same time.
const parallelAgents = 64

// inputsReport is the answer of GET /v1/inputs.
type inputsReport struct {
	Inputs  []wire.IngestInput   `json:"inputs"`
	Refused []wire.RefusedSender `json:"refused_senders"`
}

// Inputs returns the cameras, queues, directories and refused senders of all agents that answer.
func (s *Service) Inputs(c *gin.Context) (web.Reply, error) {
	q, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	source := wire.SourceID(q.Get("source"))
	if err := web.CheckOptional("source", source); err != nil {
		return web.Reply{}, err
	}
	members := s.cfg.Members()
	all := make([]wire.IngestStatus, len(members))
	var wg errgroup.Group
	wg.SetLimit(parallelAgents)
	for i, m := range members {
		if m.Alive && m.Name != s.cfg.Node {
			wg.Go(func() error {
				return s.queryAgent(c.Request, m.Address, "/v1/ingest?source="+url.QueryEscape(string(source)), &all[i])
			})
		}
	}
	wg.Wait() // the findings report agents that do not answer
	report := inputsReport{Inputs: []wire.IngestInput{}, Refused: []wire.RefusedSender{}}
	for _, input := range append(all, s.cfg.Ingest(source)) {
		report.Inputs, report.Refused = append(report.Inputs, input.Inputs...), append(report.Refused, input.Refused...)
	}
	slices.SortStableFunc(report.Inputs, func(a, b wire.IngestInput) int { return cmp.Compare(a.Source, b.Source) })
	return web.OK(report)
}
