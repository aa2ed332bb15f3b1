package jobs

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/resultcsv"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
)

// CSVSummary is what a reader should know of a CSV file.
type CSVSummary struct {
	// JobProgress is that of the end of Results.
	wire.JobProgress
	// Escaped counts the cells that have got an apostrophe.
	Escaped int
}

// ResultsCSV writes what Results has as CSV. It reads all results first, so that the header has all columns, and a
// result that fails leaves nothing half written. Then it calls open.
//
// Errors: those of Results and of resultcsv.Table; ErrUnavailable if the disk lacks room for the rows.
func (s *Service) ResultsCSV(
	ctx context.Context, id ID, scope Scope, query ResultsQuery, escapeFormulas bool, open func(CSVSummary) io.Writer,
) error {
	directory, err := s.directoryOf(ctx, id)
	if err != nil {
		return err
	}

	spool, err := s.cfg.Spool()
	if err != nil {
		return err
	}
	defer spool.Close()

	table := resultcsv.New(roomySpool{spool})
	table.KeepFormulas = !escapeFormulas

	var progress wire.JobProgress
	err = s.Results(ctx, id, scope, query, func(m *jobwire.Message) error {
		if m.Op == jobwire.OpEnd {
			progress = *m.Progress
			return nil
		}
		return s.addResult(ctx, table, id, directory, m)
	})
	if err != nil {
		return err
	}
	return table.WriteCSV(open(CSVSummary{progress, table.Escaped()}))
}

// directoryOf returns the folder that the keys of a job on a directory lack, and "" for any other job.
func (s *Service) directoryOf(ctx context.Context, id ID) (string, error) {
	job, err := s.load(ctx, id)
	if err != nil {
		return "", err
	}

	if s.isOnDirectory(job) {
		return job.definition.Folder, nil
	}
	return "", nil
}

func (s *Service) addResult(ctx context.Context, table *resultcsv.Table, id ID, directory string, m *jobwire.Message) error {
	result := resultcsv.Result{
		Key:    strings.TrimPrefix(m.Item.Key, jobwire.ResultsFolder(id.Name)+directory),
		IsFile: directory != "", ContentType: m.Item.ContentType, Body: bytes.NewReader(m.Data),
	}
	if m.Item.Bucket != id.Bucket {
		result.Bucket = m.Item.Bucket
	}
	if m.Item.Inline {
		return table.Add(result)
	}

	sum, err := objects.ParseSum(m.Item.Checksum)
	if err != nil {
		return err
	}
	body, err := s.cfg.Store(m.Item.Bucket).Get(ctx, objects.Key(m.Item.Key), objects.GetOptions{IfMatch: []objects.Sum{sum}})
	if err != nil {
		return fmt.Errorf("the result for %.400q has changed or cannot be read: %w", result.Key, err)
	}
	defer body.Close()

	result.Body = body
	return table.Add(result)
}

// roomySpool leaves the disk of the buckets its reserve.
type roomySpool struct{ *folders.Spool }

func (s roomySpool) Write(data []byte) (int, error) {
	if !s.HasRoom(int64(len(data))) {
		return 0, wire.Errorf(wire.CodeUnavailable,
			"the agent's disk has no room for the CSV file: free some, or use framedb job results -o csv, which needs none there")
	}
	return s.Spool.Write(data)
}

// WriteString hides the method of the file, which a bufio.Writer would prefer.
func (s roomySpool) WriteString(text string) (int, error) { return s.Write([]byte(text)) }
