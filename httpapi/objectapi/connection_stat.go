package objectapi

import (
	"context"
	"net/http"
	"time"

	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/httpapi/web/traffic"
	"github.com/framedb/framedb/internal/transfer/localconn"
)

func (l *connection) stat(ctx context.Context, request localconn.Message) error {
	if l.stats == nil || web.FirstError(request.Key.Validate(), l.scope.Key(request.Key)) != nil {
		return l.useHTTP()
	}

	call := l.stats.Begin()
	defer call.End()

	info, err := l.store.Stat(ctx, request.Key)
	switch {
	case isMissingKey(err):
		return l.fail(call, traffic.Failed(ctx), err)
	case err != nil:
		return l.useHTTP()
	}

	// The answer to HEAD has the times in this form. A linked file's own may be finer.
	for _, at := range []*time.Time{&info.Created, &info.Modified, &info.Expires} {
		*at = at.UTC().Truncate(time.Millisecond)
	}

	call.Count(traffic.Answered, http.StatusOK)
	return l.sendJSON(localconn.Stored, info)
}
