package reststore

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// CopyWithProgress asks the agent to copy an object from instance id to this one. During a long copy it calls
// progress with the number of bytes that the agent has copied since the previous call. progress may be nil.
//
// Errors: those of objects.Copy.
func (b *Backend) CopyWithProgress(
	ctx context.Context, to objects.Key, id wire.FrameDBID, from objects.Key, cond objects.Condition, progress func(n int64),
) (objects.Info, error) {
	res, err := b.do(ctx, http.MethodPut, to, func(req *http.Request) {
		setCondition(req.Header, cond)
		req.Header.Set(wire.HeaderCopySource, string(id)+"/"+url.PathEscape(string(from)))
		if progress != nil {
			req.Header.Set("Accept", wire.MediaLines)
		}
	})
	if errors.Is(err, errNoAnswer) && !neverSent(err) {
		return objects.Info{}, unknown(err)
	} else if err != nil {
		return objects.Info{}, err
	}

	if progress == nil || !strings.HasPrefix(res.Header.Get("Content-Type"), wire.MediaLines) {
		return stored(res)
	}
	defer res.Body.Close()
	return followCopy[objects.Info](res.Body, progress)
}

// followCopy reads the lines of a long copy or move.
func followCopy[Result any](body io.Reader, progress func(n int64)) (none Result, _ error) {
	var copied int64
	for lines := json.NewDecoder(body); ; {
		var line wire.BackupLine[Result]
		err := lines.Decode(&line)

		switch {
		case err != nil:
			return none, unknown(err)
		case line.Failure != nil:
			line.Failure.Error.RetryAfter = time.Duration(line.Failure.RetryAfterMS) * time.Millisecond
			return none, &line.Failure.Error
		case line.Result != nil:
			return *line.Result, nil
		case line.Progress != nil:
			progress(line.Progress.Bytes - copied)
			copied = line.Progress.Bytes
		}
	}
}
