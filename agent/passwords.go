package agent

import (
	"fmt"
	"slices"
	"sync"

	"github.com/framedb/framedb/agent/internal/config"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/redisacl"
	"github.com/framedb/framedb/internal/findings"
)

// passwordFiles remembers the last valid content of the password files.
type passwordFiles struct {
	mu   sync.Mutex
	last redisacl.Passwords // guarded by mu
}

// acceptedPasswords reads the password files. If one is invalid, it returns the
// previous result, so that a mistake or a half-written file locks nobody out.
func (a *agent) acceptedPasswords() redisacl.Passwords {
	a.passwords.mu.Lock()
	defer a.passwords.mu.Unlock()
	if p, err := config.ReadPasswords(&a.cfg); err == nil {
		a.passwords.last = p
	}
	return a.passwords.last
}

// passwordFindings reports an invalid password file, or the next step of a rotation.
func (s securityCheck) passwordFindings() []wire.Finding {
	p, err := config.ReadPasswords(s.cfg)
	f := wire.Finding{Grade: wire.GradeWarning, Check: findings.Security, Node: s.node}
	switch {
	case err != nil:
		f.What = fmt.Sprintf("node %s keeps its previous Redis passwords: %v", s.node, err)
		f.Remedy = "Correct the file. The agent reads it again within seconds."
	case len(p.Admin) == 0:
		return nil
	case !slices.Contains(p.Admin, s.password):
		f.What = fmt.Sprintf("node %s still uses and accepts a Redis password that was removed from its files", s.node)
		f.Remedy = "Restart its agent. To avoid refused logins, keep that password in former_password_file on all nodes until all agents have restarted."
	case p.Admin[0] != s.password:
		f.Notice = true
		f.What = fmt.Sprintf("node %s still uses the former Redis password", s.node)
		f.Remedy = "Restart its agent once all nodes have the new password."
	case len(slices.Compact(p.Admin)) > 1:
		f.Notice = true
		f.What = fmt.Sprintf("node %s still accepts the former Redis password", s.node)
		f.Remedy = fmt.Sprintf("Delete %s once all agents and applications use the new password.", s.cfg.FormerPasswordFile)
	default:
		return nil
	}
	return []wire.Finding{f}
}
