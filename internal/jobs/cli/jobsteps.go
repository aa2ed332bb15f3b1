package cli

import (
	"context"
	"fmt"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/lib/shell"
)

// earlierJob returns the job that --after names, with the steps before it. folder is that of the command line.
func earlierJob(ctx context.Context, s *command.Session, target command.JobTarget, name wire.JobName, folder string) (*client.Job, error) {
	job := s.Client.JobOn(wire.Directory(target), name)
	if target.Path == "" && folder == "" {
		return job, nil
	}

	status, err := job.Status(ctx)
	if err != nil {
		return nil, err
	}
	if target.Path == "" && folder != status.Folder {
		return nil, command.Usagef(s.Cmd, "--after: job %s processes the folder %q, not %q: give only the bucket", name, status.Folder, folder)
	}

	return chainOf(s.Client, target, jobwire.ResultsFolder(name)+status.Folder), nil
}

// chainOf returns the job that stores its results below a prefix, which names it and the steps before it.
func chainOf(c *client.Client, target command.JobTarget, prefix string) *client.Job {
	name, inputs, _ := jobwire.SplitResult(prefix)
	if _, _, isLaterStep := jobwire.SplitResult(inputs); isLaterStep {
		return chainOf(c, target, inputs).Then(name)
	}
	return c.JobOn(wire.Directory(target), name)
}

// earlierLack says what the earlier steps of a job lack, or returns "". place is its bucket or its directory.
func earlierLack(s *command.Session, place string, p wire.JobProgress) string {
	lacking := p.EarlierLeft + p.EarlierFailed
	if lacking == 0 {
		return ""
	}

	return fmt.Sprintf("earlier steps have no result for %s (%d left, %d failed): see %s job status %s %s",
		command.Plural(int(lacking), "object"), p.EarlierLeft, p.EarlierFailed, s.CommandLine(), command.Printable(shell.Quote(place)), command.Printable(string(p.EarlierJob)))
}
