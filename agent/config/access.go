package config

import (
	"cmp"

	"github.com/framedb/framedb/httpapi/web"
)

// noRole is the default of anonymous_role.
const noRole = "none"

// AccessOf returns who may use an agent.
func AccessOf(c *Config) web.Policy {
	// Load refuses an invalid role, which would admit nobody here.
	anonymous, _ := web.ParseAnonymousRole(c.AnonymousRole)

	return web.Policy{
		File: c.APITokensFile, NarrowFile: c.NarrowTokensFile, Anonymous: anonymous,
		AdmitsOwnUser: c.Dev && c.APITokensFile == "" && c.NarrowTokensFile == "",
	}
}

// AdmitsAnonymous reports whether a caller who proves nothing has a role.
func AdmitsAnonymous(c *Config) bool { return cmp.Or(c.AnonymousRole, noRole) != noRole }
