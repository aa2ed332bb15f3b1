package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/kubernetes"
	"github.com/framedb/framedb/deploy/redisacl"
	"github.com/framedb/framedb/deploy/redisconf"
	"github.com/framedb/framedb/internal/findings"
	"github.com/framedb/framedb/internal/textfile"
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
	if p, err := a.cfg.readPasswords(); err == nil {
		a.passwords.last = p
	}
	return a.passwords.last
}

// passwordFindings reports an invalid password file, or the next step of a rotation.
func (a *agent) passwordFindings() []wire.Finding {
	p, err := a.cfg.readPasswords()
	f := wire.Finding{Grade: wire.GradeWarning, Check: findings.Security, Node: a.node}
	switch {
	case err != nil:
		f.What = fmt.Sprintf("node %s keeps its previous Redis passwords: %v", a.node, err)
		f.Remedy = "Correct the file. The agent reads it again within seconds."
	case len(p.Admin) == 0:
		return nil
	case !slices.Contains(p.Admin, a.password):
		f.What = fmt.Sprintf("node %s still uses and accepts a Redis password that was removed from its files", a.node)
		f.Remedy = "Restart its agent. To avoid refused logins, keep that password in former_password_file on all nodes until all agents have restarted."
	case p.Admin[0] != a.password:
		f.Notice = true
		f.What = fmt.Sprintf("node %s still uses the former Redis password", a.node)
		f.Remedy = "Restart its agent once all nodes have the new password."
	case len(slices.Compact(p.Admin)) > 1:
		f.Notice = true
		f.What = fmt.Sprintf("node %s still accepts the former Redis password", a.node)
		f.Remedy = fmt.Sprintf("Delete %s once all agents and applications use the new password.", a.cfg.FormerPasswordFile)
	default:
		return nil
	}
	return []wire.Finding{f}
}

// readPasswords returns the passwords in the three password files. It returns none
// if only password_file is configured: then the agent reads that file once, at start.
func (c *Config) readPasswords() (p redisacl.Passwords, err error) {
	if c.FormerPasswordFile == "" && c.AppPasswordFile == "" {
		return p, nil
	}
	generated := c.PasswordFile == filepath.Join(c.DataDir, passwordFile)
	if generated && c.Driver == kubernetesDriver {
		return p, wire.InField("password_file", wire.Errorf(wire.CodeInvalidArgument,
			"former_password_file and app_password_file need it: set it, or use the keys %s and %s of the Secret %s instead",
			kubernetes.FormerPasswordKey, kubernetes.AppPasswordKey, kubernetes.PasswordSecret))
	}
	for _, f := range []struct {
		key, path string
		optional  bool
	}{{"password_file", c.PasswordFile, generated}, {"former_password_file", c.FormerPasswordFile, true}} {
		text, err := textfile.Read(f.path)
		if f.optional && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return p, wire.InField(f.key, asInvalid(err))
		}
		password := strings.TrimSpace(string(text))
		if err := redisconf.CheckPassword(password); err != nil {
			return p, wire.InField(f.key, err)
		}
		p.Admin = append(p.Admin, password)
	}
	if c.AppPasswordFile == "" {
		return p, nil
	}
	text, err := textfile.Read(c.AppPasswordFile)
	if err != nil {
		return p, wire.InField("app_password_file", asInvalid(err))
	}
	if p.App, err = redisacl.ParseApp(string(text), p.Admin...); err != nil {
		return p, wire.InField("app_password_file", err)
	}
	return p, nil
}
