package agent

import (
	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/personal/launcher"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/jobs"
	"github.com/framedb/framedb/internal/jobs/keyloan"
	"github.com/framedb/framedb/internal/persistent/expiry"
	"github.com/framedb/framedb/internal/persistent/links"
)

// This file connects internal/jobs to the store's parts. httpapi/jobs.go has its routes.

// jobParts are the agent's parts for jobs.
type jobParts struct {
	loans *keyloan.Loans // nil unless the agent is personal
}

// addJobsToOrigins lets a personal agent read S3 with the keys that a job's program lends it.
func addJobsToOrigins(a *agent, cfg *links.OriginsConfig) {
	if a.cfg.Personal {
		a.loans = &keyloan.Loans{}
		cfg.Lent = a.loans.Of
	}
}

// addJobsToExpiry lets a job's results expire with their inputs.
func addJobsToExpiry(cfg *expiry.Config) { cfg.FindDeriver = jobs.FindDerivations }

func addJobsToAPI(a *agent, cfg *httpapi.Config) {
	cfg.Loans = a.loans
	cfg.JobWarning = config.TemporaryWarning(&a.cfg)
	if a.cfg.Personal {
		cfg.JobWarning = launcher.HomeWarning(a.cfg.DataDir)
	}
}
