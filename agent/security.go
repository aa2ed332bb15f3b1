package agent

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/agent/internal/config"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/findings"
	"github.com/framedb/framedb/internal/text/shell"
)

// securityCheck judges the settings and the secret files of an agent.
type securityCheck struct {
	node      wire.NodeName
	cfg       *config.Config
	password  string // with which the agent has started
	hasTokens bool
}

func (a *agent) security() securityCheck {
	return securityCheck{node: a.node, cfg: &a.cfg, password: a.password, hasTokens: a.tokens != nil}
}

// securityFindings reports unsafe settings. They are notices, because a deployment on
// a trusted network may have them on purpose.
func (s securityCheck) securityFindings() (list []wire.Finding) {
	notice := func(message, remedy, command string) {
		list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.Security, Notice: true, Node: s.node, What: message, Remedy: remedy, Command: command})
	}
	// The message names no node, so that the findings of all agents without tokens merge into
	// one.
	if addr, err := netip.ParseAddrPort(s.cfg.Listen); err == nil && !addr.Addr().IsLoopback() && !s.hasTokens {
		notice(fmt.Sprintf("the API listens on %s without tokens: anyone who reaches it can read and change everything", s.cfg.Listen),
			"Set api_tokens_file on all agents, or listen on 127.0.0.1.", "")
	}
	if addr, err := netip.ParseAddrPort(s.cfg.S3Listen); err == nil && !addr.Addr().IsLoopback() && !s.hasTokens && len(list) == 0 {
		notice(fmt.Sprintf("the S3 endpoint listens on %s without tokens: anyone who reaches it can read and change all objects", s.cfg.S3Listen),
			"Set api_tokens_file on all agents, or set s3_listen to an address of 127.0.0.1.", "")
	}
	for _, file := range config.SecretFiles(s.cfg) {
		if info, err := os.Stat(file); err == nil && info.Mode().Perm()&0o006 != 0 {
			notice(fmt.Sprintf("the secret file %s is open to all users of node %s (mode %04o)", file, s.node, info.Mode().Perm()),
				"Restrict it to the agent's user and group.", shell.Join("chmod", "o-rw", file))
		}
	}
	return slices.Concat(list, s.replacedTokensFindings(), s.passwordFindings())
}

// replacedTokensFindings reports a file of tokens that is mounted by itself, and was replaced outside
// the container. The agent goes on reading the former file, which has no name any more.
func (s securityCheck) replacedTokensFindings() (list []wire.Finding) {
	for _, file := range []string{s.cfg.APITokensFile, s.cfg.NarrowTokensFile} {
		var info unix.Stat_t
		if unix.Stat(file, &info) != nil || info.Nlink > 0 {
			continue
		}

		list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.Security, Node: s.node,
			What:   fmt.Sprintf("%s was replaced outside the container of node %s, so its former tokens are still valid", file, s.node),
			Remedy: "Check that the container's group can read the new file, and restart the container. Mount a folder in place of the file, and changes apply by themselves."})
	}
	return list
}

func logUnsafeSettings(_ context.Context, a *agent) error {
	for _, f := range a.security().securityFindings() {
		a.log.Warn(f.What, "remedy", findings.Advice(&f))
	}
	return nil
}
