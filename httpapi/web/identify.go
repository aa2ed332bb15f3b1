package web

import (
	"context"
	"crypto/sha256"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// Caller is who sent a request.
type Caller struct {
	Name string // of the token, or empty
	Role Role
	// Scope is nil unless the token is narrow.
	Scope *Scope
	// IsAnonymous is true if the caller has proved nothing, and has the role of anonymous_role.
	IsAnonymous bool
}

// Describe names the caller and its role in a refusal.
func (c Caller) Describe() string {
	if c.IsAnonymous {
		return "a caller without a token has the role " + c.Role.String()
	}
	return `the token "` + Clip(c.Name) + `" has the role ` + c.Role.String()
}

// Authorization is the header that a token comes in, as "Bearer TOKEN" or as the password of Basic.
const Authorization = "Authorization"

// MakeToken is the advice for a caller who lacks a token.
const MakeToken = "an admin, or root on the agent's machine, makes one with `framedb token create NAME --role writer`"

func errNoToken() error {
	return wire.Errorf(wire.CodeUnauthorized, "this agent requires a token: %s. framedb and its clients read it from the file that "+
		"FRAMEDB_TOKEN_FILE names, and other programs send the header Authorization: Bearer TOKEN", MakeToken)
}

func errRevoked() error {
	return wire.Errorf(wire.CodeUnauthorized, "the token is unknown or revoked: %s. framedb and its clients read it from the file that "+
		"FRAMEDB_TOKEN_FILE names, or from their address", MakeToken)
}

// CallerOf authenticates a request. A token decides first, also for a caller who would need none.
//
// Errors: ErrUnauthorized, or the reason why the agent is not ready to tell.
func (t *Tokens) CallerOf(r *http.Request) (Caller, error) {
	g, err := t.authenticate(r)
	if err != nil {
		return Caller{}, err
	}
	return g.Caller, nil
}

func (t *Tokens) authenticate(r *http.Request) (*grant, error) {
	if g, isFromAgent := agentGrant(r); isFromAgent {
		g.Scope = g.Scope.withSets(t.setOf)
		return g, nil
	}

	if len(r.Header[Authorization]) == 0 {
		if caller, isAdmitted := t.WithoutToken(r); isAdmitted {
			return grantFor(caller), nil
		}
		return nil, errNoToken()
	}

	token := tokenOf(r)
	if g := t.find(token); g != nil {
		return g, nil
	}

	if err := t.CatchUp(r.Context()); err != nil {
		return nil, err
	}
	if g := t.find(token); g != nil {
		return g, nil
	}
	return nil, errRevoked()
}

// tokenOf returns the token in the header, or "". Basic's user name is ignored.
func tokenOf(r *http.Request) string {
	if scheme, token, _ := strings.Cut(r.Header.Get(Authorization), " "); strings.EqualFold(scheme, "Bearer") {
		return token
	}

	_, password, _ := r.BasicAuth()
	return password
}

// find returns nil unless value is a valid token or login.
func (t *Tokens) find(value string) *grant {
	if strings.HasPrefix(value, loginPrefix) {
		if g := t.findLogin(value); g != nil {
			return g
		}
	}

	hash := sha256.Sum256([]byte(value))
	return t.lookUp(func(known grants) *grant { return known[hash] })
}

// grantFor returns a grant that is never revoked.
func grantFor(caller Caller) *grant {
	return &grant{tokenLine: tokenLine{Caller: caller}, valid: context.Background()}
}

// WithoutToken returns who the sender of r is if it shows no token. isAdmitted is false if it has no role.
func (t *Tokens) WithoutToken(r *http.Request) (caller Caller, isAdmitted bool) {
	if Trusted(r) || (t.policy.AdmitsOwnUser && isFromOwnUser(r)) {
		return Caller{Role: Admin}, true
	}
	return Caller{Role: t.policy.Anonymous, IsAnonymous: true}, t.policy.Anonymous != 0
}

// AdmitsWithoutToken reports whether some caller over TCP needs no token.
func (t *Tokens) AdmitsWithoutToken() bool { return t.policy.AdmitsOwnUser || t.policy.Anonymous != 0 }

// isFromOwnUser reports whether a program of the agent's user has sent r over loopback on its own behalf.
// That user may also run a proxy for others, or a browser with a page whose name resolves to loopback.
func isFromOwnUser(r *http.Request) bool {
	isOwnConnection, isTCP := r.Context().Value(ownConnectionKey{}).(func() bool)
	return isTCP && isLoopbackName(r.Host) && !isProxied(r.Header) && isOwnConnection()
}

func isLoopbackName(host string) bool {
	host = Hostname(host)
	if addr, err := netip.ParseAddr(host); err == nil {
		return addr.IsLoopback()
	}
	return host == "localhost" || strings.HasSuffix(host, ".localhost")
}

func isProxied(h http.Header) bool {
	names := [...]string{"Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-Ip"}
	return slices.ContainsFunc(names[:], func(name string) bool { return h[name] != nil })
}
