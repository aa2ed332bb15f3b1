package memory

import "github.com/framedb/framedb/deploy/newest"

// answerUser is a driver that sees the members only through their agents, which may be down while Redis runs.
type answerUser interface {
	UseAnswers([]newest.Member)
}

// shareAnswers tells such a driver which members of a cluster with backup are masters, or are loading.
func (w *worker) shareAnswers(in *Input) {
	driver, ok := w.cfg.Driver.(answerUser)
	if !ok || !in.Cluster.Backup {
		return
	}

	var answers []newest.Member
	for i := range in.Seen.Members {
		switch m := &in.Seen.Members[i]; {
		case m.isLoading():
			answers = append(answers, newest.Member{Addr: m.redis(), Loading: true})
		case m.reportsMaster() && m.stampErr == nil:
			answers = append(answers, newest.Member{Addr: m.redis(), State: newest.Master, Copy: m.copy()})
		}
	}
	driver.UseAnswers(answers)
}
