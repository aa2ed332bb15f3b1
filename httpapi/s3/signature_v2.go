package s3

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// useVersion4 is the remedy for whatever signature version 2 cannot do here.
const useVersion4 = "run `aws configure set s3.signature_version s3v4`, or set signature_version to s3v4 in your client"

// presignedV2 is a request whose URL is presigned with AWS Signature Version 2, as boto3 does
// by default. That version signs only some query parameters, so all others are refused.
type presignedV2 struct {
	accessKey string
	signature string
	expires   int64 // in Unix seconds

	method string
	path   string // /<bucket>/<key>, encoded as the client sent it
	// headers has the signed headers by their names in lower case, from the request and from its query.
	headers    map[string]string
	parameters map[string]string
}

// isPresignedV2 reports whether the request has a signature of version 2 in its query, and no other.
func isPresignedV2(h http.Header, query url.Values) bool {
	return query.Has("AWSAccessKeyId") && !query.Has("X-Amz-Algorithm") && h.Get("Authorization") == ""
}

// readClaimV2 reads the signature of a presigned URL.
func (c *call) readClaimV2(at level) (claim, error) {
	hostBucket := ""
	if c.bucketInHost {
		hostBucket = c.bucket
	}
	p, err := parsePresignedV2(c.r, c.query, at, hostBucket)
	if err != nil {
		return claim{}, err
	}
	return claim{p.accessKey, func(secret string) error { return p.verify(secret, time.Now()) }}, nil
}

// isHeaderV2 reports whether version 2 signs the header with this name in lower case.
func isHeaderV2(name string) bool {
	return name == "content-type" || name == "content-md5" || isAmzName(name)
}

// isParameterV2 reports whether version 2 signs a parameter of the calls that it may make here.
func isParameterV2(name string) bool {
	return name == "uploadId" || slices.Contains(readParameters, name)
}

// parsePresignedV2 collects what the signature has to cover. hostBucket is the bucket in the host
// name, if there is one.
func parsePresignedV2(r *http.Request, query url.Values, at level, hostBucket string) (*presignedV2, error) {
	isAllowed := r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodPut
	if !isAllowed || at != onObject {
		return nil, invalidRequest.errorf("a URL with signature version 2 can only GET, HEAD or PUT an object: %s", useVersion4)
	}

	expires, err := strconv.ParseUint(query.Get("Expires"), 10, 40)
	if err != nil || query.Get("Signature") == "" {
		return nil, malformedQuery.errorf("give AWSAccessKeyId, Signature, and Expires in seconds since 1970")
	}

	p := &presignedV2{
		accessKey: query.Get("AWSAccessKeyId"), signature: query.Get("Signature"), expires: int64(expires),
		method: r.Method, path: r.URL.EscapedPath(), headers: map[string]string{}, parameters: map[string]string{},
	}
	if hostBucket != "" {
		p.path = "/" + hostBucket + p.path
	}

	for name, values := range r.Header {
		if name = strings.ToLower(name); isHeaderV2(name) {
			p.headers[name] = strings.Join(values, ",")
		}
	}
	for name, values := range query {
		if err := p.addParameter(name, values); err != nil {
			return nil, err
		}
	}

	if _, copies := p.headers[strings.ToLower(copySource)]; copies {
		return nil, accessDenied.errorf("a URL with signature version 2 cannot copy: %s", useVersion4)
	}
	return p, nil
}

// addParameter records one parameter of the query, or refuses it.
//
// The signed text escapes no value. A value that contains a separator of that text could swallow
// the next entry, and so remove it from the request without changing the signature.
func (p *presignedV2) addParameter(name string, values []string) error {
	if len(values) != 1 {
		return malformedQuery.errorf("the parameter %.40q is repeated: give it once", name)
	}
	value := values[0]

	switch header := strings.ToLower(name); {
	case name == "AWSAccessKeyId" || name == "Signature" || name == "Expires":
		return nil

	case isHeaderV2(header):
		if !isHeaderName(name) || strings.ContainsFunc(value, unicode.IsControl) {
			return malformedQuery.errorf("the parameter %.40q is not a valid header: "+
				"give a name in ASCII without spaces or colons, and a value without control characters", name)
		}
		if sent, found := p.headers[header]; found && sent != value {
			return signatureDoesNotMatch.errorf("the header %.40q differs from its value in the URL: send %.80q", header, value)
		}
		p.headers[header] = value
		return nil

	case isParameterV2(name):
		if containsParameterV2(value) {
			return malformedQuery.errorf("the value of %s looks like several parameters to signature version 2: %s", name, useVersion4)
		}
		p.parameters[name] = value
		return nil
	}
	return accessDenied.errorf("a URL with signature version 2 cannot have the parameter %.40q: leave it out, or %s", name, useVersion4)
}

// isHeaderName refuses the separators of the signed text, and all letters outside ASCII. Some of
// those have an ASCII letter as their lower case, so their header would be verified but not applied.
func isHeaderName(name string) bool {
	return !strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r > '~' || r == ':' })
}

// containsParameterV2 reports whether a value has "&" and then the name of a signed parameter.
func containsParameterV2(value string) bool {
	return slices.ContainsFunc(strings.Split(value, "&")[1:], func(rest string) bool {
		name, _, _ := strings.Cut(rest, "=")
		return isParameterV2(name)
	})
}

// verify checks the signature and the remaining life of the URL. The URL does not say when it was signed.
func (p *presignedV2) verify(secret string, now time.Time) error {
	h := hmac.New(sha1.New, []byte(secret))
	h.Write([]byte(p.signedText()))
	if want := base64.StdEncoding.EncodeToString(h.Sum(nil)); !hmac.Equal([]byte(want), []byte(p.signature)) {
		return signatureDoesNotMatch.errorf("the signature is wrong: check that the secret key is the token, " +
			"and send Content-Type, Content-MD5 and x-amz-* headers only if the URL was signed with them")
	}

	switch life := time.Unix(p.expires, 0).Sub(now); {
	case life < 0:
		return accessDenied.errorf("Request has expired")
	case life > maxPresigned:
		return malformedQuery.errorf("give Expires as at most %d seconds from now", maxPresigned/time.Second)
	}
	return nil
}

func (p *presignedV2) signedText() string {
	lines := []string{p.method, p.headers["content-md5"], p.headers["content-type"], strconv.FormatInt(p.expires, 10)}
	for _, name := range slices.Sorted(maps.Keys(p.headers)) {
		if isAmzName(name) {
			lines = append(lines, name+":"+p.headers[name])
		}
	}

	resource, separator := p.path, "?"
	for _, name := range slices.Sorted(maps.Keys(p.parameters)) {
		resource += separator + name
		if value := p.parameters[name]; value != "" {
			resource += "=" + value
		}
		separator = "&"
	}
	return strings.Join(append(lines, resource), "\n")
}
