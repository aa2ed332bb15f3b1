package web

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// A login stands for its caller in a browser, so that no lasting token is printed. No agent stores it:
//
//	login.<expiry in Unix seconds>.<the token's name>.<HMAC-SHA256 of all before it>
//
// The last two parts are in URL-safe Base64. The key is the token, so each agent can check the login, and
// it ends with the token. A caller on the unix socket has no token, and gets the key of this process.
const (
	loginPrefix = "login."
	loginTime   = 12 * time.Hour
)

// Login returns a login for the admitted sender of r, or an empty one if its browser needs none.
//
// Errors: ErrUnauthorized, ErrForbidden.
func (s *Server) Login(r *http.Request) (wire.Login, error) {
	t := s.cfg.Tokens
	g, err := t.authenticate(r)
	if err != nil {
		return wire.Login{}, err
	}

	expires := time.Now().Add(loginTime).Truncate(time.Second).UTC()
	browserIsAdmin := t.policy.Anonymous == Admin || (t.policy.AdmitsOwnUser && isOwnUserOnSocket(r) && isLoopbackName(s.advertised()))

	switch token := tokenOf(r); {
	case token != "" && token == g.token:
		return wire.Login{Value: signLogin(g.Name, token, expires.Unix()), Expires: expires}, nil
	case token != "":
		return wire.Login{}, wire.Errorf(wire.CodeForbidden, "a login cannot be renewed: run framedb open with a token")
	case Trusted(r) && !browserIsAdmin:
		return wire.Login{Value: signLogin("", t.loginKey, expires.Unix()), Expires: expires}, nil
	}
	return wire.Login{}, nil
}

func signLogin(name, key string, expires int64) string {
	encode := base64.RawURLEncoding.EncodeToString
	claim := fmt.Sprintf("%s%d.%s", loginPrefix, expires, encode([]byte(name)))

	mac := hmac.New(sha256.New, []byte(key))
	mac.Write([]byte(claim))
	return claim + "." + encode(mac.Sum(nil))
}

// findLogin returns the grant that a login stands for, or nil.
func (t *Tokens) findLogin(login string) *grant {
	parts := strings.SplitN(login, ".", 4)
	if len(parts) < 4 {
		return nil
	}

	// A malformed part fails the comparison below.
	expires, _ := strconv.ParseInt(parts[1], 10, 64)
	name, _ := base64.RawURLEncoding.DecodeString(parts[2])

	g, key := grantFor(Caller{Role: Admin}), t.loginKey
	if len(name) > 0 {
		if g = t.named(string(name)); g == nil {
			return nil
		}
		key = g.token
	}

	if time.Now().Unix() >= expires || !hmac.Equal([]byte(login), []byte(signLogin(string(name), key, expires))) {
		return nil
	}
	return g
}
