package s3client

import (
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/minio/minio-go/v7"

	"github.com/framedb/framedb/client/wire"
)

// The faults of errors.go name the keys of an agent's configuration. Here they get the remedy for a client
// whose settings come from elsewhere.

const (
	expiredCredentials = "the AWS credentials have expired: log in again, as with aws sso login, or set new AWS_* variables"
	checkCredentials   = ": check AWS_PROFILE, or AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN"
)

func (c *Client) withRemedy(f fault) fault {
	switch {
	case f == faults["AccessDenied"] && c.isAnonymous && c.isOfProgram:
		return fault{f.code, "anonymous", "the bucket is not public: leave the option anonymous out, and set AWS_PROFILE or AWS_ACCESS_KEY_ID"}
	case f == faults["AccessDenied"] && c.isAnonymous:
		return fault{f.code, "anonymous", "S3 refuses this without keys: give access_key_file and secret_key_file in place of anonymous"}
	case f == faults["AccessDenied"]:
		// AWS gives both causes the same answer.
		f.message += "; it needs " + c.rights + ". Or the bucket is set to requester pays, which FrameDB does not support"
	}

	if c.hasChain {
		f = ofChain(f)
	}
	if c.isOfProgram {
		f = ofProgram(f, c.Core.EndpointURL().Host)
	}
	return f
}

func ofChain(f fault) fault {
	switch {
	case f == faults["ExpiredToken"]:
		f.message = expiredCredentials
	case f == faults["InvalidAccessKeyId"], f == faults["XAdminUserNotFound"]:
		f.message = "S3 does not know this access key, or it has expired" + checkCredentials
	case f.field == "secret_key_file", f.field == "session_token_file":
		f.message += checkCredentials
	case f.field != "access_key_file":
		return f
	}

	f.field = "credentials"
	return f
}

func ofProgram(f fault, server string) fault {
	switch f {
	case faults["NoSuchBucket"]:
		f.message = server + " has no such bucket: check its name, and AWS_ENDPOINT_URL or AWS_PROFILE"
	case noAnswer:
		f.message = server + " does not answer: check the network, and AWS_ENDPOINT_URL or AWS_PROFILE"
	case plainHTTP:
		f.message = server + " answers in plain HTTP: begin AWS_ENDPOINT_URL with http://, or give its port for HTTPS"
	case untrustedServer:
		f.field, f.message = "endpoint", f.message+": set AWS_CA_BUNDLE to the file of its CA"
	}
	return f
}

// otherRegion returns the bucket's region if a request has failed because it was signed for another, or else "".
func (c *Client) otherRegion(err error) string {
	res, _ := errors.AsType[minio.ErrorResponse](err)
	isRedirect := res.StatusCode == http.StatusMovedPermanently || res.StatusCode == http.StatusTemporaryRedirect
	// Some servers add their region to each error. The response to a HEAD has no code.
	isMisdirected := slices.Contains([]string{"AuthorizationHeaderMalformed", "InvalidRegion", "IllegalLocationConstraintException", "400 Bad Request"}, res.Code)

	if (isRedirect || isMisdirected) && res.Region != c.region && regionName.MatchString(res.Region) {
		return res.Region
	}
	return ""
}

func (c *Client) wrongRegion(region string) fault {
	setting := "region"
	if c.isOfProgram {
		setting = "AWS_REGION"
	}
	return fault{wire.CodeInvalidArgument, "region", fmt.Sprintf("the bucket is in another region than %s: set %s to %s", c.region, setting, region)}
}
