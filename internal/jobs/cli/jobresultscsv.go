package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/jobs/resultcsv"
)

const formatCSV command.Format = "csv"

// resultsFormat is the value of --output for job results, the only command that writes CSV.
type resultsFormat struct{ *command.Format }

func (f resultsFormat) Set(s string) error {
	if s == string(formatCSV) {
		*f.Format = formatCSV
	} else if f.Format.Set(s) != nil {
		return errors.New("give json or csv")
	}
	return nil
}

// printResultsCSV makes the file here, so that a broken connection resumes.
func printResultsCSV(ctx context.Context, s *command.Session, job *client.Job, target command.JobTarget, flags resultsFlags) error {
	rows, err := os.CreateTemp("", "framedb-csv-")
	if err != nil {
		return fmt.Errorf("the rows need a temporary file; TMPDIR chooses its directory: %w", err)
	}
	defer rows.Close()
	os.Remove(rows.Name()) // the open file stays

	table := resultcsv.New(rows)
	table.KeepFormulas = !flags.escapeFormulas
	for result, err := range job.ReadResults(ctx, flags.JobResultsOptions) {
		if err == nil {
			err = addResult(ctx, table, target, result)
		}
		if err != nil {
			return err
		}
	}

	out := s.Out
	if s.Terminal(out) {
		out = &printableLines{out: out}
	}
	if err := table.WriteCSV(out); err != nil {
		return err
	}

	if table.Escaped() > 0 {
		s.Note("warning: an apostrophe keeps spreadsheets from computing %s: for a program, give --escape-formulas=false",
			command.Plural(table.Escaped(), "cell"))
	}
	return nil
}

func addResult(ctx context.Context, table *resultcsv.Table, target command.JobTarget, result *client.JobItem) error {
	body, err := result.Open(ctx)
	if err != nil {
		return fmt.Errorf("the result for %q: %w", result.Key, err)
	}
	defer body.Close()

	added := resultcsv.Result{Key: string(result.Key), IsFile: target.Path != "", ContentType: result.ContentType, Body: body}
	if result.Bucket != target.Bucket {
		added.Bucket = result.Bucket
	}
	return table.Add(added)
}

// printableLines escapes the control characters that a terminal obeys. It writes only whole lines.
type printableLines struct {
	out  io.Writer
	rest []byte
}

func (p *printableLines) Write(data []byte) (int, error) {
	p.rest = append(p.rest, data...)
	for {
		line, rest, isWhole := bytes.Cut(p.rest, []byte("\n"))
		if !isWhole {
			return len(data), nil
		}

		p.rest = rest
		if _, err := fmt.Fprintln(p.out, command.Printable(strings.TrimSuffix(string(line), "\r"))); err != nil {
			return 0, err
		}
	}
}
