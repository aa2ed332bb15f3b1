package s3

import (
	"net/http"
	"time"

	"github.com/framedb/framedb/httpapi/web"
)

// useToken tells a caller without valid keys how to get them.
const useToken = "sign with a token's name as the access key and the token as the secret key; " + web.MakeToken

// authenticate sets the caller. A request without the name of a token counts as one without a token,
// because most tools insist on some keys.
func (c *call) authenticate(at level, fromAllowedPage bool) error {
	claimed, err := c.readClaim(at)
	anonymous, isAdmitted := c.cfg.Tokens.WithoutToken(c.r)

	if err == nil {
		secret, caller, known := c.cfg.Tokens.Secret(claimed.accessKey)

		// The token may be new. A caller who needs none must not wait for the leader at each request.
		isRead := c.r.Method == http.MethodGet || c.r.Method == http.MethodHead
		needsToken := !isAdmitted || (anonymous.Role < web.Writer && !isRead)
		if !known && needsToken {
			if err := c.cfg.Tokens.CatchUp(c.ctx); err != nil {
				return err
			}
			secret, caller, known = c.cfg.Tokens.Secret(claimed.accessKey)
		}

		if known {
			return c.admit(caller, claimed.verify(secret))
		}
		err = invalidAccessKeyID.errorf("the access key is not the name of a token: %s", useToken)
	}

	switch {
	case !isAdmitted:
		return err
	case fromAllowedPage:
		return c.admit(anonymous, nil)
	}

	// Without a signature, another web site could use the endpoint through a visitor's browser.
	return c.admit(anonymous, c.cfg.Web.CheckBrowser(c.r, c.bucketInHost || c.isEndpoint(c.r.Host)))
}

// admit sets the caller unless its check has failed.
func (c *call) admit(caller web.Caller, failure error) error {
	if failure == nil {
		c.caller = caller
	}
	return failure
}

// claim is a signature of either version that is not verified yet.
type claim struct {
	accessKey string
	verify    func(secret string) error
}

func (c *call) readClaim(at level) (claim, error) {
	if isPresignedV2(c.r.Header, c.query) {
		return c.readClaimV2(at)
	}

	s, err := parseSignature(c.r.Header, c.query)
	if err != nil {
		return claim{}, err
	}

	return claim{s.accessKey, func(secret string) (err error) {
		c.signatures, err = s.verify(c.r, c.query, secret, time.Now())
		return err
	}}, nil
}
