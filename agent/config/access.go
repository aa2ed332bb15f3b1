package config

import (
	"cmp"

	"github.com/framedb/framedb/internal/agentparts"
)

// noRole is the default of anonymous_role.
const noRole = "none"

// AccessOf returns who may use an agent.
func AccessOf(c *Config) agentparts.Access {
	return agentparts.Access{
		TokensFile: c.APITokensFile, NarrowTokensFile: c.NarrowTokensFile, AnonymousRole: c.AnonymousRole,
		AdmitsOwnUser: c.Dev && c.APITokensFile == "" && c.NarrowTokensFile == "",
	}
}

// AdmitsAnonymous reports whether a caller who proves nothing has a role.
func AdmitsAnonymous(c *Config) bool { return cmp.Or(c.AnonymousRole, noRole) != noRole }
