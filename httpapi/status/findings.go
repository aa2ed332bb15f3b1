package status

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/activity"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/personal"
	"github.com/framedb/framedb/internal/routing/placement"
)

// NodeFindingsPath is the route at which agents ask each other for their findings.
const NodeFindingsPath = "/v1/findings/node"

// nodeReport holds information that only the responding agent has.
type nodeReport struct {
	Findings []wire.Finding `json:"findings"`
	// PasswordCheck differs between agents with different Redis passwords.
	PasswordCheck string `json:"password_check,omitempty"`
}

// Findings asks all agents and clusters, because the store and gossip take many
// seconds to notice a failure.
func (s *Service) Findings(c *gin.Context) (web.Reply, error) {
	v := s.cfg.Store.View()
	status := s.statusOf(v, false)
	ofAgents := make([][]wire.Finding, len(status.Members))
	var wg sync.WaitGroup
	alive := map[wire.NodeName]bool{}
	for i, m := range status.Members {
		alive[m.Name] = m.Alive
		if m.Alive && m.Name != s.cfg.Node {
			wg.Go(func() { ofAgents[i] = s.agentFindings(c.Request, &m) })
		}
	}
	activities := s.cfg.Activity.All(c.Request.Context(), v)
	var ofClusters []wire.Finding
	for _, cluster := range v.Clusters() {
		a := activities[cluster.Name]
		var uploads []wire.Finding
		if a.IsShortOfMemory() {
			ctx, cancel := context.WithTimeout(c.Request.Context(), activity.Timeout)
			uploads = s.cfg.Uploads(ctx, cluster.Name, a.Limit)
			cancel()
		}
		ofClusters = append(ofClusters, activity.BlameUploads(a.Findings(v, cluster, alive), uploads)...)
	}
	wg.Wait()

	asked := placement.ExplainMaintenance(v, &status, append(slices.Concat(ofAgents...), ofClusters...))
	return web.OK(s.addressed(findings.Merge(s.knownFindings(&status), asked)))
}

// addressed makes the commands of findings reach this agent. It changes the list.
func (s *Service) addressed(list []wire.Finding) []wire.Finding {
	advice := personal.Advice(s.cfg.IsPersonal)
	for i, f := range list {
		list[i].What, list[i].Remedy = advice.Address(f.What), advice.Address(f.Remedy)
		if strings.HasPrefix(f.Command, "framedb ") {
			list[i].Command += personal.AddrFlag(s.cfg.IsPersonal)
		}
	}
	return list
}

func (s *Service) NodeFindings(*gin.Context) (web.Reply, error) {
	return web.OK(nodeReport{findings.Merge(s.nodeFindings(), findings.OfOwner(s.cfg.Node, s.cfg.Sync.Degraded())), s.passwordCheck(s.cfg.Password)})
}

// knownFindings returns the findings that need no network requests.
func (s *Service) knownFindings(status *wire.Status) []wire.Finding {
	list := append(s.nodeFindings(), findings.OfStatus(status, s.cfg.Sync.Degraded())...)
	return placement.ExplainMaintenance(s.cfg.Store.View(), status, list)
}

func (s *Service) nodeFindings() (list []wire.Finding) {
	if s.cfg.Findings != nil {
		list = s.cfg.Findings()
	}
	list = append(list, s.cfg.Senders()...)
	if s.cfg.Jobs != nil {
		list = append(list, s.cfg.Jobs()...)
	}
	if reason := s.cfg.Tokens.Failure(); reason != "" {
		list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.Security, Node: s.cfg.Node,
			What:   fmt.Sprintf("the API tokens of node %s could not be reloaded: %s", s.cfg.Node, reason),
			Remedy: "Correct the file. The agent reads it again within seconds."})
	}
	return list
}

// passwordCheck returns a 16-bit hash of password, which is enough to notice a mismatch
// but too short to identify the password. It returns "" on Kubernetes, where the agents
// share one Secret.
func (s *Service) passwordCheck(password string) string {
	if s.cfg.Kubernetes {
		return ""
	}
	mac := hmac.New(sha256.New, []byte(password))
	mac.Write([]byte(s.cfg.Store.Deployment()))
	return hex.EncodeToString(mac.Sum(nil)[:2])
}

// acceptsPassword reports whether this node's Redis accepts a password whose passwordCheck
// equals check.
func (s *Service) acceptsPassword(check string) bool {
	matches := func(password string) bool { return s.passwordCheck(password) == check }
	return matches(s.cfg.Password) || s.cfg.OtherPasswords != nil && slices.ContainsFunc(s.cfg.OtherPasswords(), matches)
}

// agentFindings returns the findings of another agent. It adds a finding if the request
// fails or if that agent has a different Redis password.
func (s *Service) agentFindings(caller *http.Request, m *wire.Member) []wire.Finding {
	var report nodeReport
	err := s.queryAgent(caller, m.Address, NodeFindingsPath, &report)
	f := wire.Finding{Grade: wire.GradeWarning, Check: findings.Members, Node: m.Name}
	var refusal *wire.Error
	switch {
	case errors.Is(err, wire.ErrUnauthorized):
		f.Check, f.Remedy = findings.Security, "Give all agents the same secret_file, and restart them."
		f.What = fmt.Sprintf("agents %s and %s have different secrets", s.cfg.Node, m.Name)
	case errors.As(err, &refusal):
		f.What = fmt.Sprintf("agent %s is not ready: %s", m.Name, refusal.Message)
		f.Remedy = fmt.Sprintf("If this persists, run framedb doctor on node %s.", m.Name)
	case err != nil:
		f.What = fmt.Sprintf("agent %s is unreachable from %s: %v", m.Name, s.cfg.Node, err)
		f.Remedy = findings.ConnectionRemedy(err)
	case !s.acceptsPassword(report.PasswordCheck):
		f.Check = findings.Security
		f.What = fmt.Sprintf("agents %s and %s have different Redis passwords, so neither can use the other's clusters", s.cfg.Node, m.Name)
		f.Remedy = "Copy the password of the node that has clusters to all nodes, name the file in password_file, and restart the agents."
	default:
		return report.Findings
	}
	return append(report.Findings, f)
}

// queryAgent decodes the response of the agent at addr into report. The error is a *wire.Error
// only if that agent responded with an error.
func (s *Service) queryAgent(caller *http.Request, addr, path string, report any) error {
	ctx, cancel := context.WithTimeout(caller.Context(), activity.Timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+path, nil)
	if err != nil {
		return err
	}
	s.cfg.Tokens.Forward(req, caller)
	req.Header.Set(wire.HeaderDeployment, s.cfg.Store.Deployment())
	req.Close = true // only a new connection shows an expired certificate
	res, err := s.cfg.Others.Transport.RoundTrip(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	body := json.NewDecoder(io.LimitReader(res.Body, wire.MaxBody))
	var failure wire.Failure
	switch {
	case res.StatusCode == http.StatusOK:
		err = body.Decode(report)
	case res.StatusCode == http.StatusBadRequest:
		err = findings.ErrNeedsTLS
	case body.Decode(&failure) != nil || failure.Code == "":
		err = fmt.Errorf("%s answers with status %d", addr, res.StatusCode)
	default:
		err = &failure.Error
	}
	return err
}
