package httpapi

import (
	"context"
	"log/slog"
	"net"

	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/agentparts"
)

// Tokens decides who a caller is. It holds the tokens of files, and those that POST /v1/tokens has stored.
// With a nil *Tokens, a caller without a token is an admin.
type Tokens struct{ file *web.Tokens }

// OpenTokens reads a file with one NAME ROLE TOKEN per line. If file is empty it returns
// nil. A nil log is silent.
//
// Errors: ErrInvalidArgument with the file and line number, but never the line's content.
func OpenTokens(file string, log *slog.Logger) (*Tokens, error) {
	return OpenNarrowTokens(file, "", log)
}

// OpenNarrowTokens is like OpenTokens, and also reads narrowFile unless it is empty. Each of
// its lines is NAME ROLE TOKEN followed by sources=, instances= or groups= with patterns.
func OpenNarrowTokens(file, narrowFile string, log *slog.Logger) (*Tokens, error) {
	if file == "" && narrowFile == "" {
		return nil, nil
	}
	return OpenAccess(agentparts.Access{TokensFile: file, NarrowTokensFile: narrowFile}, log)
}

// OpenAccess is like OpenNarrowTokens for FrameDB's agent. It never returns nil without an error.
func OpenAccess(access agentparts.Access, log *slog.Logger) (*Tokens, error) {
	anonymous, err := web.ParseAnonymousRole(access.AnonymousRole)
	if err != nil {
		return nil, err
	}

	policy := web.Policy{File: access.TokensFile, NarrowFile: access.NarrowTokensFile, Anonymous: anonymous, AdmitsOwnUser: access.AdmitsOwnUser}
	t, err := web.OpenTokens(policy, log)
	if err != nil {
		return nil, err
	}
	return &Tokens{t}, nil
}

// Follow applies the changes of the files and of the stored tokens until ctx ends.
func (t *Tokens) Follow(ctx context.Context) { t.inner().Follow(ctx) }

// Admit authenticates a program on a unix socket of the agent other than the API's. If err
// is nil, the program may read frames, and mayWrite reports whether it may also write
// them. As on the API's socket, root and the agent's own user need no token.
//
// Errors: ErrUnauthorized (missing or unknown token), ErrForbidden (a narrow token).
func (t *Tokens) Admit(from *net.UnixConn, token string) (mayWrite bool, err error) {
	if t == nil {
		return true, nil
	}
	return t.inner().Admit(from, token)
}

func (t *Tokens) inner() *web.Tokens {
	if t == nil {
		return nil
	}
	return t.file
}
