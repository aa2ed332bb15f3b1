package jobs

import (
	"fmt"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
)

// Findings returns a notice for each job of this coordinator that follows its folder and has failed objects.
// Such a job never ends, so nothing else reports them. It names no object, which a token might not allow.
func (s *Service) Findings() (list []wire.Finding) {
	for _, c := range s.coordinators() {
		c.mu.Lock()
		failed, isFollowed := c.summaryLocked().Failed, c.isFollowed
		c.mu.Unlock()

		if isFollowed && failed > 0 {
			list = append(list, wire.Finding{
				Grade: wire.GradeWarning, Notice: true, Check: findings.Jobs, Node: s.cfg.Node, Storage: c.key.Bucket,
				What:    fmt.Sprintf("job %s of %s has %s", c.key.Name, c.key.Bucket, findings.Count(int(failed), "failed object")),
				Remedy:  "Look at the causes. The job tries such objects again for a day, and framedb job retry does so at once.",
				Command: "framedb job status " + string(c.key.Bucket) + " " + string(c.key.Name),
			})
		}
	}
	return list
}
