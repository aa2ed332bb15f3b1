package s3

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Constants of AWS Signature Version 4.
const (
	signatureAlgorithm = "AWS4-HMAC-SHA256"
	signatureTime      = "20060102T150405Z"
	emptySHA256        = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
	unsignedPayload    = "UNSIGNED-PAYLOAD"
	contentSHA256      = "X-Amz-Content-Sha256"

	// maxSkew is how far the client's clock may differ from the agent's.
	maxSkew = 15 * time.Minute
	// maxPresigned is the longest life of a presigned URL.
	maxPresigned = 7 * 24 * time.Hour
)

// signature is what a request claims, in its Authorization header or in its query.
type signature struct {
	accessKey string
	scope     string // date/region/s3/aws4_request
	headers   string // the signed header names, separated by semicolons
	value     string
	time      time.Time
	expires   time.Duration // 0 unless presigned
}

// parseSignature finds a request's signature of version 4.
func parseSignature(h http.Header, query url.Values) (*signature, error) {
	header := h.Get("Authorization")
	switch scheme, fields, _ := strings.Cut(header, " "); {
	case scheme == signatureAlgorithm:
		return parseAuthorization(fields, h)
	case header == "" && query.Get("X-Amz-Algorithm") == signatureAlgorithm:
		return parsePresigned(query)
	case header == "" && !query.Has("X-Amz-Algorithm"):
		return nil, accessDenied.errorf("this agent requires a token: %s", useToken)
	}
	return nil, invalidRequest.errorf("the request needs signature version 4 (%s): %s", signatureAlgorithm, useVersion4)
}

func parseAuthorization(text string, h http.Header) (*signature, error) {
	fields := map[string]string{}
	for field := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(field), "=")
		fields[name] = value
	}
	s := &signature{headers: fields["SignedHeaders"], value: fields["Signature"]}
	var err error
	if date := h.Get("X-Amz-Date"); date != "" {
		s.time, err = time.Parse(signatureTime, date)
	} else {
		s.time, err = http.ParseTime(h.Get("Date"))
	}
	if err != nil {
		return nil, accessDenied.errorf("the request has no valid date: send X-Amz-Date as %s", signatureTime)
	}
	return s, s.setCredential(fields["Credential"], malformedHeader)
}

func parsePresigned(query url.Values) (*signature, error) {
	s := &signature{headers: query.Get("X-Amz-SignedHeaders"), value: query.Get("X-Amz-Signature")}
	var err error
	if s.time, err = time.Parse(signatureTime, query.Get("X-Amz-Date")); err != nil {
		return nil, malformedQuery.errorf("give X-Amz-Date as %s", signatureTime)
	}
	seconds, err := strconv.ParseUint(query.Get("X-Amz-Expires"), 10, 31)
	if s.expires = time.Duration(seconds) * time.Second; err != nil || s.expires == 0 || s.expires > maxPresigned {
		return nil, malformedQuery.errorf("give X-Amz-Expires as 1 to %d seconds", maxPresigned/time.Second)
	}
	return s, s.setCredential(query.Get("X-Amz-Credential"), malformedQuery)
}

// setCredential splits the credential from the right, because a token's name may contain
// slashes. It also checks that the signature is complete.
func (s *signature) setCredential(credential string, malformed code) error {
	parts := strings.Split(credential, "/")
	n := len(parts) - 4
	if n < 1 || parts[n] != s.time.Format("20060102") || parts[n+2] != "s3" || parts[n+3] != "aws4_request" {
		return malformed.errorf("give the credential as <access key>/<date of the request>/<region>/s3/aws4_request")
	}
	s.accessKey, s.scope = strings.Join(parts[:n], "/"), strings.Join(parts[n:], "/")
	names := strings.Split(s.headers, ";")
	if s.value == "" || !slices.Contains(names, "host") {
		return malformed.errorf("give a signature and the signed headers, which must include host")
	}
	// A repeated name would let a small request expand to a huge text to sign.
	for i, name := range names {
		if name != strings.ToLower(name) || i > 0 && name <= names[i-1] {
			return malformed.errorf("give the signed headers in lower case, sorted, and each once")
		}
	}
	return nil
}

// verify checks the signature and its age. It returns the chain that verifies the chunks
// of the body.
func (s *signature) verify(r *http.Request, query url.Values, secret string, now time.Time) (*chain, error) {
	if s.expires == 0 && r.Header.Get(contentSHA256) == "" { // the payload then checks that there is no body
		r.Header.Set(contentSHA256, emptySHA256)
	}
	key := []byte("AWS4" + secret)
	for part := range strings.SplitSeq(s.scope, "/") {
		key = mac(key, part)
	}
	c := &chain{key: key, context: s.time.Format(signatureTime) + "\n" + s.scope}
	digest := sha256.Sum256([]byte(s.canonicalRequest(r, query)))
	if !c.accept(s.value, signatureAlgorithm, hex.EncodeToString(digest[:])) {
		return nil, signatureDoesNotMatch.errorf("the signature is wrong: check that the secret key is the token, and that no proxy changes the request")
	}
	switch age := now.Sub(s.time); {
	case s.expires > 0 && age > s.expires:
		return nil, accessDenied.errorf("Request has expired")
	case age < -maxSkew || s.expires == 0 && age > maxSkew:
		return nil, timeTooSkewed.errorf("the request's time differs from the agent's (%s) by more than %v: set the clocks", now.UTC().Format(signatureTime), maxSkew)
	}
	return c, s.checkCoverage(r.Header)
}

// checkCoverage rejects x-amz-* headers that are not signed. Otherwise the holder of a
// presigned upload URL could turn it into a copy of any object.
func (s *signature) checkCoverage(h http.Header) error {
	signed := strings.Split(s.headers, ";")
	for name := range h {
		if !strings.HasPrefix(name, "X-Amz-") || name == contentSHA256 {
			continue
		}
		if _, found := slices.BinarySearch(signed, strings.ToLower(name)); !found {
			return accessDenied.errorf("the header %.80q is not signed: sign it or leave it out", name)
		}
	}
	return nil
}

func (s *signature) canonicalRequest(r *http.Request, query url.Values) string {
	lines := []string{r.Method, escapePath(r.URL.Path), canonicalQuery(query)}
	for name := range strings.SplitSeq(s.headers, ";") {
		lines = append(lines, name+":"+canonicalHeader(r, name))
	}
	payload := r.Header.Get(contentSHA256)
	if s.expires > 0 && !slices.Contains(strings.Split(s.headers, ";"), "x-amz-content-sha256") {
		payload = cmp.Or(query.Get(contentSHA256), unsignedPayload)
	}
	return strings.Join(append(lines, "", s.headers, payload), "\n")
}

func canonicalQuery(query url.Values) string {
	var pairs [][2]string
	for name, values := range query {
		for _, value := range values {
			if name != "X-Amz-Signature" {
				pairs = append(pairs, [2]string{escape(name), escape(value)})
			}
		}
	}
	slices.SortFunc(pairs, func(a, b [2]string) int { return slices.Compare(a[:], b[:]) })
	texts := make([]string, len(pairs))
	for i, pair := range pairs {
		texts[i] = pair[0] + "=" + pair[1]
	}
	return strings.Join(texts, "&")
}

// canonicalHeader returns a header's value, including those that net/http moves out of
// the header map.
func canonicalHeader(r *http.Request, name string) string {
	switch name {
	case "host":
		return r.Host
	case "transfer-encoding":
		return strings.Join(r.TransferEncoding, ",")
	}
	var values []string
	for _, value := range r.Header.Values(name) {
		values = append(values, strings.Join(strings.Fields(value), " "))
	}
	return strings.Join(values, ",")
}

// escape percent-encodes all bytes except letters, digits and "-_.~".
func escape(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "+", "%20") }

// escapePath is like escape, but keeps slashes.
func escapePath(s string) string { return strings.ReplaceAll(escape(s), "%2F", "/") }

// chain verifies the signatures of one request. The signature of each chunk covers the
// previous signature, so chunks cannot be dropped, repeated or reordered.
type chain struct {
	key      []byte
	context  string // the request's time and scope
	previous string
}

// accept reports whether value signs text, and makes it the previous signature.
func (c *chain) accept(value, algorithm, text string) bool {
	c.previous = hex.EncodeToString(mac(c.key, algorithm+"\n"+c.context+"\n"+text))
	return hmac.Equal([]byte(c.previous), []byte(value))
}

func (c *chain) acceptChunk(value string, digest []byte) bool {
	return c.accept(value, signatureAlgorithm+"-PAYLOAD", c.previous+"\n"+emptySHA256+"\n"+hex.EncodeToString(digest))
}

func (c *chain) acceptTrailer(value, trailer string) bool {
	digest := sha256.Sum256([]byte(trailer))
	return c.accept(value, signatureAlgorithm+"-TRAILER", c.previous+"\n"+hex.EncodeToString(digest[:]))
}

func mac(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}
