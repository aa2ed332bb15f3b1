package recordingapi

import (
	"bufio"
	"context"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

// resultsBuffer is how many bytes of results are sent at a time.
const resultsBuffer = 32 << 10

// Results streams the results of a period, one on each line. An error after the first bytes closes the connection.
func (s *Service) Results(c *gin.Context) (web.Reply, error) {
	r, err := requestOf(c)
	if err != nil {
		return web.Reply{}, err
	}

	return s.withResults(c, r, func(ctx context.Context, found *recording.Results) (web.Reply, error) {
		covers := coverageOf(&found.Recording)
		if err := r.checkWhole(&covers); err != nil {
			return web.Reply{}, err
		}

		as := answer{contentType: recording.ContentResults, extension: recorded.Extension(wire.RecordedResults)}
		out := web.NewSender(c.Writer, func() { begin(c, r.source, &covers, as) })

		lines := bufio.NewWriterSize(out, resultsBuffer)
		err := found.Each(ctx, r.query.Get("label"), func(_ time.Time, line []byte) error {
			lines.Write(line) // the next call has its error
			return lines.WriteByte('\n')
		})
		if err == nil {
			err = lines.Flush()
		}

		switch {
		case err != nil && out.Begun():
			s.abort(ctx, c, r, err)
		case err == nil && !out.Begun():
			begin(c, r.source, &covers, as)
		}
		return web.Reply{Written: true}, err
	})
}

// Marks says when a period has results, by label.
func (s *Service) Marks(c *gin.Context) (web.Reply, error) {
	r, err := requestOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	if r.period.From.IsZero() || r.period.To.IsZero() {
		return web.Reply{}, wire.Errorf(wire.CodeMissingField, "give from and to, such as from=-1h&to=now")
	}

	return s.withResults(c, r, func(ctx context.Context, found *recording.Results) (web.Reply, error) {
		marks, err := found.Marks(ctx)
		return web.Reply{Body: marks}, err
	})
}

// withResults finds the results that a request asks for, and calls read within the budget of readers.
func (s *Service) withResults(c *gin.Context, r request, read func(context.Context, *recording.Results) (web.Reply, error)) (web.Reply, error) {
	ctx, cancel := s.contextOf(c)
	defer cancel()

	isLive, err := web.ParseFlag(r.query, "live")
	if err != nil {
		return web.Reply{}, err
	}

	r.results = true
	if err := s.await(ctx, c, r); err != nil {
		return web.Reply{}, err
	}

	reserved, err := s.copies.Take(1)
	if err != nil {
		return web.Reply{}, err
	}
	defer reserved.Release()

	instances := s.instances()
	if isLive {
		for i := range instances {
			instances[i].JobResults = recording.NoJobResults
		}
	}

	// A long search may have nothing to send for longer than the server allows.
	defer func() { answerAfter(c, time.Now()) }()
	newest := s.newestTime(ctx, r)
	found, err := recording.FindResults(ctx, instances, r.source, r.period, time.Now())
	if err != nil {
		return web.Reply{}, err
	}

	s.notePending(ctx, r, newest, &found.Recording)
	return read(ctx, found)
}
