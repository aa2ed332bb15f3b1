// Package agentaddr takes the token out of addresses of the form [SCHEME://]NAME:TOKEN@HOST:PORT.
//
// It does not use net/url, because a token in Base64 has slashes, and because the errors of net/url quote the token.
package agentaddr

import (
	"net/url"
	"regexp"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// withUser matches the scheme, the user's part, and the rest.
var withUser = regexp.MustCompile(`(?s)^([A-Za-z]+://)?(.*)@([^@]*)$`)

// cut returns an address without its user's part. hasUser is false if it had none.
func cut(addr string) (plain, token string, hasUser bool) {
	addr = strings.TrimSpace(addr)
	parts := withUser.FindStringSubmatch(addr)
	if parts == nil || strings.HasPrefix(addr, "unix:///") {
		return addr, "", false
	}

	_, token, _ = strings.Cut(parts[2], ":")
	if decoded, err := url.PathUnescape(token); err == nil {
		token = decoded
	}
	return parts[1] + parts[3], token, true
}

// Split returns the addresses without their user's parts, and their token or "".
//
// Errors: ErrInvalidArgument in the field addr. The message has no token.
func Split(addrs []string) (plain []string, token string, err error) {
	for _, addr := range addrs {
		host, own, hasUser := cut(addr)
		plain = append(plain, host)

		switch {
		case !hasUser:
		case own == "" || strings.ContainsFunc(own, func(r rune) bool { return r <= ' ' || r > '~' }):
			return nil, "", invalid("an address has no valid token before its @: give http://NAME:TOKEN@host:port")
		case token != "" && own != token:
			return nil, "", invalid("the addresses have different tokens: give one, which all agents of a deployment accept")
		default:
			token = own
		}
	}
	return plain, token, nil
}

func invalid(message string) error {
	return wire.InField("addr", wire.Errorf(wire.CodeInvalidArgument, "%s", message))
}

// Printable returns a comma-separated list of addresses without their tokens.
func Printable(list string) string {
	addrs := strings.Split(list, ",")
	for i, addr := range addrs {
		addrs[i], _, _ = cut(addr)
	}
	return strings.Join(addrs, ",")
}
