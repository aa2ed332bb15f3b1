package api

import (
	"context"
	"io"
	"mime"
	"net/http"
	"net/url"
	"strconv"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/jobs"
)

// maxDownloads limits the CSV files that are made at the same time. Each holds a result in memory, and its rows on disk.
const maxDownloads = 4

// The counts that come with a CSV file.
const (
	headerMissing       = "Framedb-Job-Missing"        // inputs that are left or have failed
	headerMissingInputs = "Framedb-Job-Missing-Inputs" // results whose files are gone
	headerUnscanned     = "Framedb-Job-Unscanned"      // "true" if the scan of the directory has failed
	headerEscaped       = "Framedb-Job-Escaped"        // cells that have got an apostrophe
)

// resultsCSV answers a request for results that has ?format=.
func (s *Service) resultsCSV(c *gin.Context, query url.Values, wanted jobs.ResultsQuery) (web.Reply, error) {
	if format := query.Get("format"); format != "csv" {
		return web.Reply{}, wire.InField("format", wire.Errorf(wire.CodeInvalidArgument, "%.100q is not a format: give csv, or none", format))
	}
	if query.Get("after") != "" {
		return web.Reply{}, wire.InField("after", wire.Errorf(wire.CodeInvalidArgument, "a CSV file cannot be resumed: leave out after"))
	}

	escapes, err := web.ParseFlag(query, "escape_formulas")
	if err != nil {
		return web.Reply{}, err
	}
	escapes = escapes || !query.Has("escape_formulas")

	return scanJob(s, c, func(ctx context.Context, id jobs.ID, scope jobs.Scope) (any, error) {
		turn, err := s.downloads.Wait(ctx, 1)
		if err != nil {
			return nil, err
		}
		defer turn.Release()

		err = s.jobs.ResultsCSV(ctx, id, scope, wanted, escapes, func(summary jobs.CSVSummary) io.Writer {
			return web.NewSender(c.Writer, func() {
				c.Header("Content-Type", "text/csv; charset=utf-8")
				c.Header("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": string(id.Name) + ".csv"}))
				c.Header(headerMissing, strconv.FormatInt(summary.Left, 10))
				c.Header(headerMissingInputs, strconv.FormatInt(summary.MissingInputs, 10))
				c.Header(headerUnscanned, strconv.FormatBool(summary.ScanError != ""))
				c.Header(headerEscaped, strconv.Itoa(summary.Escaped))
			})
		})
		if err != nil && c.Writer.Written() {
			panic(http.ErrAbortHandler) // leaves out the last chunk, so that the client sees the failure
		}
		return nil, err
	})
}
