package video

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestContentIsServedOnlyAtItsPath(t *testing.T) {
	s := &contentServer{content: io.NewSectionReader(strings.NewReader("video"), 0, 5), path: "/secret"}
	for _, path := range []string{"/secret", "/", "/secre", "/secret/"} {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		if isServed := w.Body.String() == "video"; isServed != (path == s.path) {
			t.Errorf("%s gives %d %q", path, w.Code, w.Body)
		}
	}
}
