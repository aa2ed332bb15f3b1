package control

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// An agent can see only its own processes, so it forwards requests about other processes
// to the agent that runs them. It adds ?local to prevent further forwarding.

// forwardTimeout limits a forwarded request.
const forwardTimeout = 2 * time.Minute

// isLocal reports whether the request must be handled here, without forwarding.
func isLocal(c *gin.Context) (bool, error) {
	q, err := web.QueryOf(c)
	return q.Has("local"), err
}

// SynchronizeCluster runs the synchronization on the cluster's owner.
func (s *Service) SynchronizeCluster(c *gin.Context, name wire.ClusterName) error {
	local, err := isLocal(c)
	if err != nil {
		return err
	}
	row, known := s.cfg.Store.View().Cluster(name)
	if local || !known || row.Status.Owner == "" || row.Status.Owner == s.cfg.Node {
		return s.cfg.Sync.SynchronizeCluster(c.Request.Context(), name)
	}
	var synced wire.Cluster
	if err := s.forwardTo(c.Request, row.Status.Owner, "/v1/clusters/"+url.PathEscape(string(name))+"/sync", nil, &synced); err != nil {
		return err
	}
	return s.Follow(c.Request.Context(), synced.ModifyIndex)
}

// Synchronize runs on every live agent and merges the results. The error names unreachable
// agents; the results of the others are still returned.
func (s *Service) Synchronize(c *gin.Context, adopt bool) ([]wire.ClusterName, error) {
	found, err := s.cfg.Sync.Synchronize(c.Request.Context(), adopt)
	local, badQuery := isLocal(c)
	if local || badQuery != nil {
		return found, web.FirstError(badQuery, err)
	}
	problems := []error{err}
	for _, m := range s.cfg.Members() {
		if !m.Alive || m.Name == s.cfg.Node {
			continue
		}
		var theirs SyncResult
		if err := s.forwardTo(c.Request, m.Name, "/v1/sync", SyncBody{adopt}, &theirs); err != nil {
			problems = append(problems, err)
		}
		found = append(found, theirs.Clusters...)
	}
	slices.Sort(found)
	return slices.Compact(found), errors.Join(problems...)
}

// forwardTo forwards a request to another agent on behalf of caller. It returns that agent's
// error or ErrUnavailable.
func (s *Service) forwardTo(caller *http.Request, to wire.NodeName, path string, body, answer any) error {
	return s.forward(caller, to, http.MethodPost, path+"?local", body, answer)
}

// ForwardGet is like forwardTo, for a GET.
func (s *Service) ForwardGet(caller *http.Request, to wire.NodeName, path string, answer any) error {
	return s.forward(caller, to, http.MethodGet, path+"?local", nil, answer)
}

// forward is like forwardTo for any method. The query of uri must prevent further forwarding.
func (s *Service) forward(caller *http.Request, to wire.NodeName, method, uri string, body, answer any) error {
	ctx, cancel := context.WithTimeout(caller.Context(), forwardTimeout)
	defer cancel()

	response, err := s.sendTo(ctx, caller, to, method, uri, body)
	if err != nil {
		return err
	}
	defer response.Close()

	return json.NewDecoder(response).Decode(answer)
}

// ForwardStream is like forward, for a POST without a body whose response lasts until ctx ends.
func (s *Service) ForwardStream(ctx context.Context, caller *http.Request, to wire.NodeName, uri string) (io.ReadCloser, error) {
	return s.sendTo(ctx, caller, to, http.MethodPost, uri, nil)
}

// sendTo returns the body of a successful response. With a nil caller, the agent asks for itself.
func (s *Service) sendTo(ctx context.Context, caller *http.Request, to wire.NodeName, method, uri string, body any) (io.ReadCloser, error) {
	node, known := s.cfg.Store.View().Node(to)
	if !known {
		return nil, wire.Errorf(wire.CodeUnavailable, "cannot forward the request: node %q is not registered", to)
	}
	text, err := json.Marshal(body)
	if err != nil {
		return nil, err
	}
	if body == nil {
		text = nil
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+node.Address+uri, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	req.Header.Set(wire.HeaderDeployment, s.cfg.Store.Deployment())
	if caller != nil {
		s.cfg.Tokens.Forward(req, caller)
	}
	res, err := s.cfg.Others.Do(req)
	if err != nil {
		return nil, wire.Errorf(wire.CodeUnavailable, "cannot forward the request: node %q does not answer: %v", to, err)
	}
	if res.StatusCode < http.StatusMultipleChoices {
		return res.Body, nil
	}
	defer res.Body.Close()
	var failure wire.Failure
	if json.NewDecoder(res.Body).Decode(&failure) != nil || failure.Code == "" {
		return nil, wire.Errorf(wire.CodeUnavailable, "node %q answers with status %d", to, res.StatusCode)
	}
	switch failure.Code { // these errors are not the caller's fault
	case wire.CodeWrongDeployment:
		return nil, wire.Errorf(wire.CodeUnavailable, "cannot forward the request: node %q is no longer at %s: %s", to, node.Address, failure.Message)
	case wire.CodeUnauthorized:
		return nil, wire.Errorf(wire.CodeUnavailable, "cannot forward the request to node %q: %s", to, failure.Message)
	}
	return nil, &failure.Error
}

// SyncCluster updates the stored state of a cluster to match its running members.
func (s *Service) SyncCluster(c *gin.Context, name wire.ClusterName) (*wire.Cluster, error) {
	if err := s.SynchronizeCluster(c, name); err != nil {
		return nil, err
	}
	return ClusterIn(s.cfg.Store.View(), name)
}

// SyncBody is the body of POST /v1/sync.
type SyncBody struct {
	Adopt bool `json:"adopt"`
}

// SyncResult lists the clusters that POST /v1/sync found.
type SyncResult struct {
	Clusters []wire.ClusterName `json:"clusters"`
}
