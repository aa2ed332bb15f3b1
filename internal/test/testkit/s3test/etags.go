package s3test

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
)

var md5Sum = regexp.MustCompile(`[0-9a-f]{32}`)

// ChangeETags gives each object another ETag for the same bytes, as a multipart copy does.
func (s *Server) ChangeETags() { s.hasOtherETags.Store(true) }

func (s *Server) serveAPI(w http.ResponseWriter, r *http.Request) {
	if !s.hasOtherETags.Load() {
		s.api.ServeHTTP(w, r)
		return
	}

	const ofTwoParts = "$0-2"
	res := httptest.NewRecorder()
	s.api.ServeHTTP(res, r)

	body := res.Body.Bytes()
	if r.URL.Query().Has("list-type") {
		body = md5Sum.ReplaceAll(body, []byte(ofTwoParts))
	}

	maps.Copy(w.Header(), res.Header())
	w.Header().Set("ETag", md5Sum.ReplaceAllString(res.Header().Get("ETag"), ofTwoParts))
	w.WriteHeader(res.Code)
	w.Write(body)
}
