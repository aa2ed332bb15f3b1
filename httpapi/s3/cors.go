package s3

import (
	"net/http"
	"slices"
	"strings"
)

// allowOrigin sets the CORS headers if the request comes from a page that may use the endpoint.
// It reports whether it does.
func (c *call) allowOrigin() bool {
	if len(c.cfg.Origins) == 0 {
		return false
	}
	h, origin := c.w.Header(), c.r.Header.Get("Origin")
	h.Set("Vary", "Origin") // also without an origin, or a cache would serve that response to a script
	if origin == "" || !slices.ContainsFunc(c.cfg.Origins, func(allowed string) bool { return allowed == "*" || strings.EqualFold(allowed, origin) }) {
		return false
	}
	h.Set("Access-Control-Allow-Origin", origin)
	h.Set("Access-Control-Expose-Headers", "*")
	return true
}

// isPreflight reports whether a browser asks if it may send a request. It never signs the question.
func isPreflight(r *http.Request) bool {
	return r.Method == http.MethodOptions && r.Header.Get("Access-Control-Request-Method") != ""
}

func (c *call) preflight(allowed bool) error {
	if !allowed {
		return accessForbidden.errorf("pages of the origin %.200q may not use this endpoint: add it to s3_cors_origins in the agents' configuration", c.r.Header.Get("Origin"))
	}
	h := c.w.Header()
	h.Set("Access-Control-Allow-Methods", "GET, HEAD, PUT, POST, DELETE")
	h["Access-Control-Allow-Headers"] = c.r.Header.Values("Access-Control-Request-Headers")
	h.Set("Access-Control-Max-Age", "600")
	return nil
}
