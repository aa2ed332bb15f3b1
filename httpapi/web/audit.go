package web

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/gin-gonic/gin"
)

// maxAuditValue bounds one value in the audit log, in bytes.
const maxAuditValue = 4096

// auditEntry is one line of the audit log.
type auditEntry struct {
	Time    time.Time      `json:"time"`
	Token   string         `json:"token,omitempty"` // the token's name
	UID     *uint32        `json:"uid,omitempty"`   // the caller's user ID, for requests on the unix socket
	From    string         `json:"from,omitempty"`  // the caller's address, for requests over TCP
	Method  string         `json:"method"`
	Path    string         `json:"path"`
	Request map[string]any `json:"request,omitempty"`
	Status  int            `json:"status"`
}

// Audited logs the requests of admin routes and all deletions. The refused requests of
// callers without a valid token are left out, so that strangers cannot fill the disk.
func (s *Server) Audited(r Route, next gin.HandlerFunc) gin.HandlerFunc {
	if !s.audits(r) {
		return next
	}
	return func(c *gin.Context) {
		caller, err := s.cfg.Tokens.CallerOf(c.Request)
		if err != nil || (caller.IsAnonymous && caller.Role < r.Role) {
			next(c)
			return
		}

		e := newAuditEntry(r, c.Request, caller)
		var body bytes.Buffer // the handlers read at most wire.MaxBody
		request := *c.Request
		request.Body = io.NopCloser(io.TeeReader(request.Body, &body))
		c.Request = &request
		next(c)

		if deletions, isNoted := c.Get(deletionsKey); isNoted {
			s.auditDeletions(e, deletions.([]Deletion))
			return
		}
		e.Request, e.Status = auditedFields(body.Bytes()), c.Writer.Status()
		s.writeAudit(e)
	}
}

func (s *Server) audits(r Route) bool {
	return s.cfg.AuditFile != "" && (r.Role == Admin || r.Method == http.MethodDelete || r.deletesMany)
}

// newAuditEntry returns the line for a request that begins.
func newAuditEntry(r Route, req *http.Request, caller Caller) auditEntry {
	e := auditEntry{Time: time.Now().UTC(), Token: caller.Name, From: req.RemoteAddr, Method: r.Method, Path: req.URL.Path}
	if p, local := req.Context().Value(peerKey{}).(peer); local {
		e.UID, e.From = &p.uid, ""
	}
	return e
}

// Deletion is what a request for one object would have had in the audit log.
type Deletion struct {
	Path   string
	Status int
}

const deletionsKey = "deletions"

// NoteDeletions gives the audit log a line for each deletion, in place of that for the request. The route must be DeletingMany.
func NoteDeletions(c *gin.Context, deletions []Deletion) { c.Set(deletionsKey, deletions) }

func (s *Server) auditDeletions(request auditEntry, deletions []Deletion) {
	entries := make([]auditEntry, len(deletions))
	for i, d := range deletions {
		entries[i] = request
		entries[i].Method, entries[i].Path, entries[i].Status = http.MethodDelete, d.Path, d.Status
	}
	s.writeAudit(entries...)
}

func (s *Server) writeAudit(entries ...auditEntry) {
	var lines []byte
	for _, e := range entries {
		line, _ := json.Marshal(e)
		lines = append(append(lines, line...), '\n')
	}

	if err := appendAudit(s.cfg.AuditFile, lines); err != nil {
		s.cfg.Logger.Error("cannot write to audit_file", "err", err, "entry", string(bytes.TrimSpace(lines)))
	}
}

// auditedFields returns a request's fields. Only names and sizes keep their values,
// because other fields may hold secrets.
func auditedFields(body []byte) map[string]any {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(body, &fields) // the status shows that a body was malformed
	kept := map[string]any{}
	for name, value := range fields {
		kept[Clip(name)] = "(omitted)"
		switch name {
		case "name", "role", "cluster", "framedb_id", "node_tag", "label", "to", "target", "draining", "replicas", "quorum", "backup", "max_memory",
			"clusterName", "clusterId", "clusterPrefix", "clusterList", "sourceId", "nodeTag", "nodeName", "framedb", "framedbName":
			if len(value) <= maxAuditValue {
				kept[name] = value
			}
		}
	}
	return kept
}

// appendAudit opens the file for each line, so that it can be rotated by renaming.
func appendAudit(file string, line []byte) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(line)
	return errors.Join(err, f.Close())
}
