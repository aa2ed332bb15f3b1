package s3

import (
	"encoding/xml"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/httpapi/web"
)

func TestSlowCallSendsKeepAliveWhitespace(t *testing.T) {
	for _, c := range []struct {
		duration         time.Duration
		err              error
		status, recorded int
		begins           string
	}{
		{time.Second, nil, http.StatusOK, http.StatusOK, "<Result"},
		{time.Second, invalidPart.errorf("no"), http.StatusBadRequest, http.StatusBadRequest, "<Error><Code>InvalidPart"},
		{3*keepAliveInterval + time.Second, nil, http.StatusOK, http.StatusOK, "   <Result"},
		{keepAliveInterval + time.Second, invalidPart.errorf("no"), http.StatusOK, http.StatusBadRequest, " <Error><Code>InternalError</Code><Message>InvalidPart: no"},
		{keepAliveInterval + time.Second, insufficientStorage.errorf("no"), http.StatusOK, http.StatusInsufficientStorage, " <Error><Code>InternalError<"},
		{keepAliveInterval + time.Second, serviceUnavailable.errorf("no"), http.StatusOK, http.StatusServiceUnavailable, " <Error><Code>SlowDown<"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := httptest.NewRecorder()
			slow := &call{w: w, r: httptest.NewRequest(http.MethodPut, "/b/k", nil)}
			err := slow.respondSlowly("Result", func() (any, error) {
				<-time.After(c.duration)
				return struct{}{}, c.err
			})
			if err != nil {
				slow.fail(toAPIError(err))
			}
			if w.Code != c.status || slow.status != c.recorded || !strings.HasPrefix(w.Body.String(), xml.Header+c.begins) {
				t.Errorf("%+v: status %d, recorded as %d:\n%s", c, w.Code, slow.status, w.Body)
			}
		})
	}
}

func TestReserveQueuesBeforeSlowDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := &Config{Memory: web.NewBudget(10)}
		first, second := &call{cfg: cfg, ctx: t.Context()}, &call{cfg: cfg, ctx: t.Context()}
		if err := errors.Join(first.reserve(6), second.reserve(1)); err != nil {
			t.Fatal(err)
		}
		if err := second.reserve(6); codeName(err) != "SlowDown" {
			t.Errorf("got %v", err)
		}
		time.AfterFunc(time.Second, first.release)
		if err := second.reserve(6); err != nil {
			t.Error(err)
		}
		if second.release(); cfg.Memory.Left() != 10 {
			t.Errorf("%d of 10 are free", cfg.Memory.Left())
		}
	})
}
