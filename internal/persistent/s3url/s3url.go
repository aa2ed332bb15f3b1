// Package s3url reads the URLs by which jobs name a prefix in S3, and turns them into the origins of links.
//
// A URL is s3://BUCKET/PREFIX/, or s3://BUCKET@SERVER/PREFIX/ once its server is known. Its origin is
// url.SERVER:BUCKET/PREFIX/, which Raft takes as any NAME:PREFIX. No entry of the setting origins has a dot in its name.
package s3url

import (
	"net"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/framedb/framedb/client/wire"
)

const (
	scheme     = "s3://"
	originMark = "url."
	maxPrefix  = 512
)

var (
	bucketName = regexp.MustCompile(`^[a-z0-9][-_.a-z0-9]{1,61}[a-z0-9]$`)
	serverName = regexp.MustCompile(`^([-_.a-z0-9]{0,252}[a-z0-9]|\[[:.a-f0-9]{2,45}\])(:[0-9]{1,5})?$`)

	// The name of an origin has only letters, digits and "-_.". Links are stored, so these escapes never change.
	escaper   = strings.NewReplacer("_", "_u", ":", "_p", "[", "_l", "]", "_r")
	unescaper = strings.NewReplacer("_u", "_", "_p", ":", "_l", "[", "_r", "]")
)

// URL names the objects below a prefix.
type URL struct {
	// Server is a result of ServerOf, or empty.
	Server string
	Bucket string
	// Prefix is empty, or ends with a slash.
	Prefix string
}

// Is reports whether a text is meant as a URL.
func Is(text string) bool { return strings.HasPrefix(text, scheme) }

// Parse takes the prefix literally, as AWS's tools do. Its errors do not repeat the text, which may have a secret key.
//
// Errors: ErrInvalidArgument.
func Parse(text string) (URL, error) {
	authority, prefix, _ := strings.Cut(strings.TrimPrefix(text, scheme), "/")
	bucket, server, hasServer := strings.Cut(authority, "@")
	if prefix != "" && !strings.HasSuffix(prefix, "/") {
		prefix += "/"
	}

	switch {
	case !Is(text) || !bucketName.MatchString(bucket) || (hasServer && !serverName.MatchString(server)):
		return URL{}, wire.Errorf(wire.CodeInvalidArgument,
			"the URL does not begin with the name of a bucket: give s3://BUCKET/PREFIX/, without credentials")
	case len(prefix) > maxPrefix || !utf8.ValidString(prefix) || strings.ContainsFunc(prefix, unicode.IsControl):
		return URL{}, wire.Errorf(wire.CodeInvalidArgument, "the URL's prefix is not usable: give at most %d bytes of printable UTF-8", maxPrefix)
	}
	return URL{Server: strings.TrimSuffix(server, ":443"), Bucket: bucket, Prefix: prefix}, nil
}

// ServerOf returns one spelling for an endpoint, which is host or host:port. It leaves out only the port 443.
func ServerOf(endpoint string, isPlainHTTP bool) string {
	if _, _, noPort := net.SplitHostPort(endpoint); noPort != nil && isPlainHTTP {
		endpoint += ":80"
	}

	server := strings.TrimSuffix(strings.ToLower(endpoint), ":443")
	return strings.TrimSuffix(strings.Replace(server, ".:", ":", 1), ".")
}

// String returns the URL as users write it, without its server.
func (u URL) String() string { return scheme + u.Bucket + "/" + u.Prefix }

// Qualified returns the URL with its server, which must be known.
func (u URL) Qualified() string { return scheme + u.Bucket + "@" + u.Server + "/" + u.Prefix }

// Origin returns the origin of the URL's link. The server must be known.
func (u URL) Origin() string {
	return originMark + escaper.Replace(u.Server) + ":" + u.Bucket + "/" + u.Prefix
}

// FromOrigin is the inverse of Origin. It returns false for any other origin.
func FromOrigin(origin string) (URL, bool) {
	rest, isMarked := strings.CutPrefix(origin, originMark)
	if !isMarked {
		return URL{}, false
	}

	server, path, _ := strings.Cut(rest, ":")
	bucket, prefix, hasBucket := strings.Cut(path, "/")
	return URL{Server: unescaper.Replace(server), Bucket: bucket, Prefix: prefix}, hasBucket
}
