package redisacl

import (
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/redisconf"
)

// Passwords are the passwords that servers should accept.
type Passwords struct {
	Admin []string // of the default user
	App   []string // of wire.AppUser; the user exists only if it has a password
}

// Source returns the passwords that are configured now. It is safe for concurrent use.
type Source func() Passwords

// Including returns the configured passwords with own as the first of Admin. An
// agent logs in with the password that it started with, so its servers must accept
// that one until it restarts. A nil Source yields only own.
func (s Source) Including(own string) Passwords {
	p := Passwords{Admin: []string{own}}
	if s == nil {
		return p
	}
	configured := s()
	p.App = configured.App
	for _, password := range configured.Admin {
		if !slices.Contains(p.Admin, password) {
			p.Admin = append(p.Admin, password)
		}
	}
	return p
}

// Logins returns the hashes of the passwords.
func (p Passwords) Logins() Logins {
	var all Logins
	for _, password := range p.Admin {
		all = append(all, Login{adminUser, Hash(password)})
	}
	for _, password := range p.App {
		all = append(all, Login{wire.AppUser, Hash(password)})
	}
	return all.With(nil)
}

// ParseApp returns the passwords in one or more lines "framedb-app <password>".
// None may be among the administrative passwords. Errors never quote the text.
//
// Errors: ErrInvalidArgument.
func ParseApp(text string, admin ...string) ([]string, error) {
	var passwords []string
	for line := range strings.SplitSeq(strings.TrimSpace(text), "\n") {
		words := strings.Fields(line)
		if len(words) != 2 || words[0] != wire.AppUser {
			return nil, wire.Errorf(wire.CodeInvalidArgument, "each line must be %q, a space and a password", wire.AppUser)
		}
		if err := redisconf.CheckPassword(words[1]); err != nil {
			return nil, err
		}
		if slices.Contains(admin, words[1]) {
			return nil, wire.Errorf(wire.CodeInvalidArgument, "it holds the administrative password: choose another one for applications")
		}
		passwords = append(passwords, words[1])
	}
	return passwords, nil
}
