package health

import (
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/certs"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/shell"
)

// SecurityCheck judges the settings and the secret files of an agent.
type SecurityCheck struct {
	Node     wire.NodeName
	Config   *config.Config
	Password string // with which the agent has started
}

// Findings reports unsafe settings. They are notices, because a deployment on
// a trusted network may have them on purpose.
func (s SecurityCheck) Findings() (list []wire.Finding) {
	notice := func(message, remedy, command string) {
		list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.Security, Notice: true, Node: s.Node, What: message, Remedy: remedy, Command: command})
	}
	// The message names no node, so that the findings of all agents merge into one.
	if config.AdmitsAnonymous(s.Config) {
		notice(fmt.Sprintf("anonymous_role is %[1]s: anyone who reaches an agent has the role %[1]s without a token", s.Config.AnonymousRole),
			"Unless you want that, give each program a token from framedb token create, and remove the setting on all agents.", "")
	}
	for _, file := range config.SecretFiles(s.Config) {
		if info, err := os.Stat(file); err == nil && info.Mode().Perm()&0o006 != 0 {
			notice(fmt.Sprintf("the secret file %s is open to all users of node %s (mode %04o)", file, s.Node, info.Mode().Perm()),
				"Restrict it to the agent's user and group.", shell.Join("chmod", "o-rw", file))
		}
	}
	return slices.Concat(list, s.replacedTokensFindings(), s.passwordFindings())
}

// replacedTokensFindings reports a file of tokens that is mounted by itself, and was replaced outside
// the container. The agent goes on reading the former file, which has no name any more.
func (s SecurityCheck) replacedTokensFindings() (list []wire.Finding) {
	for _, file := range []string{s.Config.APITokensFile, s.Config.NarrowTokensFile} {
		var info unix.Stat_t
		if unix.Stat(file, &info) != nil || info.Nlink > 0 {
			continue
		}

		list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.Security, Node: s.Node,
			What:   fmt.Sprintf("%s was replaced outside the container of node %s, so its former tokens are still valid", file, s.Node),
			Remedy: "Check that the container's group can read the new file, and restart the container. Mount a folder in place of the file, and changes apply by themselves."})
	}
	return list
}

func certificateFindings(node wire.NodeName, expires, now time.Time) []wire.Finding {
	return expiryFindings(node, "certificate", "tls_cert_file and tls_key_file", expires, now)
}

func expiryFindings(node wire.NodeName, subject, files string, expires, now time.Time) []wire.Finding {
	if expires.Sub(now) >= renewBefore {
		return nil
	}
	grade, verb := wire.GradeWarning, "expires"
	if now.After(expires) {
		grade, verb = wire.GradeWrong, "expired"
	}
	return []wire.Finding{{Grade: grade, Check: findings.TLS, Node: node,
		What:   fmt.Sprintf("the %s of agent %s %s at %s", subject, node, verb, expires.UTC().Format(time.RFC3339)),
		Remedy: "Replace its " + files + ". The agent reads them again within seconds."}}
}

// passwordFindings reports an invalid password file, or the next step of a rotation.
func (s SecurityCheck) passwordFindings() []wire.Finding {
	p, err := config.ReadPasswords(s.Config)
	f := wire.Finding{Grade: wire.GradeWarning, Check: findings.Security, Node: s.Node}
	switch {
	case err != nil:
		f.What = fmt.Sprintf("node %s keeps its previous Redis passwords: %v", s.Node, err)
		f.Remedy = "Correct the file. The agent reads it again within seconds."
	case len(p.Admin) == 0:
		return nil
	case !slices.Contains(p.Admin, s.Password):
		f.What = fmt.Sprintf("node %s still uses and accepts a Redis password that was removed from its files", s.Node)
		f.Remedy = "Restart its agent. To avoid refused logins, keep that password in former_password_file on all nodes until all agents have restarted."
	case p.Admin[0] != s.Password:
		f.Notice = true
		f.What = fmt.Sprintf("node %s still uses the former Redis password", s.Node)
		f.Remedy = "Restart its agent once all nodes have the new password."
	case len(slices.Compact(p.Admin)) > 1:
		f.Notice = true
		f.What = fmt.Sprintf("node %s still accepts the former Redis password", s.Node)
		f.Remedy = fmt.Sprintf("Delete %s once all agents and applications use the new password.", s.Config.FormerPasswordFile)
	default:
		return nil
	}
	return []wire.Finding{f}
}

// redisCertificateFindings warns before the certificate for Redis expires.
func (n *Parts) redisCertificateFindings(now time.Time) []wire.Finding {
	if n.RedisTLS == nil || n.RedisTLS.Certificate == nil {
		return nil
	}
	return expiryFindings(n.Node, "Redis certificate", certs.RedisCertField+" and "+certs.RedisKeyField, n.RedisTLS.Certificate.Expires(), now)
}
