package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/kubernetes"
	"github.com/framedb/framedb/deploy/redisacl"
	"github.com/framedb/framedb/deploy/redisconf"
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
	if p, err := a.cfg.readPasswords(); err == nil {
		a.passwords.last = p
	}
	return a.passwords.last
}

func (a *agent) passwordFindings() []wire.Finding {
	_, err := a.cfg.readPasswords()
	if err == nil {
		return nil
	}
	return []wire.Finding{{Grade: wire.GradeWarning, Check: findings.Security, Node: a.node,
		What:   fmt.Sprintf("node %s keeps its previous Redis passwords: %v", a.node, err),
		Remedy: "Correct the file. The agent reads it again within seconds."}}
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
		text, err := os.ReadFile(f.path)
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
	text, err := os.ReadFile(c.AppPasswordFile)
	if err != nil {
		return p, wire.InField("app_password_file", asInvalid(err))
	}
	if p.App, err = redisacl.ParseApp(string(text), p.Admin...); err != nil {
		return p, wire.InField("app_password_file", err)
	}
	return p, nil
}
