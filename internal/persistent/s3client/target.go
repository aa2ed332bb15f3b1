package s3client

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/textfile"
)

// Target is a location in S3-compatible storage. It holds the paths of the key files
// rather than the keys. The files are read for each request, so the keys can be rotated.
// The keys never appear in errors or logs.
type Target struct {
	// Name identifies the target: 1 to 63 lower-case letters, digits and '-'.
	Name string `json:"name" yaml:"name"`
	// Directory takes the place of all fields below. Only a backup target may have it.
	Directory string `json:"directory,omitempty" yaml:"directory,omitempty"`
	// Endpoint is host or host:port of the S3 server.
	Endpoint string `json:"endpoint" yaml:"endpoint"`
	// Bucket must exist, and must not expire or archive objects.
	Bucket string `json:"bucket" yaml:"bucket"`
	// Prefix is put before all keys in the bucket; empty for none.
	Prefix string `json:"prefix,omitempty" yaml:"prefix,omitempty"`
	// Region is the bucket's region. The default is us-east-1, which most servers other than
	// Amazon's accept.
	Region string `json:"region,omitempty" yaml:"region,omitempty"`
	// AccessKeyFile and SecretKeyFile are the paths of files that hold one key each. White
	// space around the key is ignored.
	AccessKeyFile string `json:"access_key_file" yaml:"access_key_file"`
	SecretKeyFile string `json:"secret_key_file" yaml:"secret_key_file"`
	// SessionTokenFile is the path of a file that holds the token of temporary keys; empty for none.
	SessionTokenFile string `json:"session_token_file,omitempty" yaml:"session_token_file,omitempty"`
	// Credentials is "aws" for AWS's chain of credentials in place of the files, or else empty. Region then
	// defaults to AWS_REGION.
	Credentials string `json:"credentials,omitempty" yaml:"credentials,omitempty"`
	// Anonymous sends no keys, for a public bucket. Only NewReader takes it.
	Anonymous bool `json:"anonymous,omitempty" yaml:"anonymous,omitempty"`
	// CAFile holds PEM certificates to trust in addition to the system's. New reads it.
	CAFile string `json:"ca_file,omitempty" yaml:"ca_file,omitempty"`
	// Insecure selects plain HTTP. An attacker on the network can then read all data, and
	// change whatever request signatures do not cover.
	Insecure bool `json:"insecure,omitempty" yaml:"insecure,omitempty"`
	// VirtualHost sends requests to BUCKET.ENDPOINT, for a server that refuses the bucket in the path.
	VirtualHost bool `json:"virtual_host,omitempty" yaml:"virtual_host,omitempty"`
}

const (
	defaultRegion  = "us-east-1"
	maxPrefix      = 512
	awsCredentials = "aws"
)

var (
	targetName = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)
	regionName = regexp.MustCompile(`^[A-Za-z0-9][-A-Za-z0-9_]{0,62}$`)
)

// Validate checks only the syntax.
//
// Errors: ErrInvalidArgument, with Field set to the JSON name of the invalid field.
func (t Target) Validate() error {
	if err := ValidateName(t.Name); err != nil {
		return err
	}

	hasFiles := t.AccessKeyFile+t.SecretKeyFile+t.SessionTokenFile != ""
	needsFiles := !t.Anonymous && t.Credentials == ""

	switch {
	case t.Directory != "":
		return invalid("directory", "only a backup target can be a directory: give endpoint and bucket")
	case t.checkEndpoint() != "":
		return invalid("endpoint", "%s", t.checkEndpoint())
	case t.Bucket == "":
		return invalid("bucket", "give the name of an existing bucket")
	case t.Region != "" && !regionName.MatchString(t.Region):
		return invalid("region", "%q is not the name of a region, such as %s", t.Region, defaultRegion)
	case t.Anonymous && hasFiles:
		return invalid("anonymous", "anonymous requests use no keys: remove either anonymous or the files of the keys")
	case t.Credentials != "" && t.Credentials != awsCredentials:
		return invalid("credentials", "give %s for AWS's variables, profiles and roles, or leave it out", awsCredentials)
	case t.Credentials != "" && (t.Anonymous || hasFiles):
		return invalid("credentials", "it takes the place of anonymous and of the files of the keys: remove those, or remove credentials")
	case t.AccessKeyFile == "" && needsFiles:
		return invalid("access_key_file", "give the path of a file that holds the access key, or credentials: aws for a role")
	case t.SecretKeyFile == "" && needsFiles:
		return invalid("secret_key_file", "give the path of a file that holds the secret key")
	case t.CAFile != "" && t.Insecure:
		return invalid("ca_file", "plain HTTP uses no CA: remove either ca_file or insecure")
	}

	// AWS gives no new bucket an underscore, but other servers do.
	if err := s3utils.CheckValidBucketNameStrict(strings.ReplaceAll(t.Bucket, "_", "-")); err != nil {
		return invalid("bucket", "%q is not a valid bucket name: %v", t.Bucket, err)
	}
	return checkPrefix(t.Prefix)
}

// ValidateName is the part of Target.Validate that checks the name.
func ValidateName(name string) error {
	if !targetName.MatchString(name) {
		return invalid("name", "give 1 to 63 lower-case letters, digits and '-', starting and ending with a letter or digit")
	}
	return nil
}

func (t Target) checkEndpoint() string {
	if strings.Contains(t.Endpoint, "://") || strings.Contains(t.Endpoint, "/") {
		return "give host or host:port without a scheme or path; set insecure for plain HTTP"
	}
	u, err := url.Parse("https://" + t.Endpoint)
	if err != nil || u.Host != t.Endpoint || u.Hostname() == "" || u.User != nil {
		return "give host or host:port"
	}
	if _, port, err := net.SplitHostPort(t.Endpoint); err == nil && port == "" {
		return "give a port after the ':'"
	}
	return ""
}

func checkPrefix(p string) error {
	if len(p) > maxPrefix || !utf8.ValidString(p) || strings.IndexFunc(p, unicode.IsControl) >= 0 {
		return invalid("prefix", "give at most %d bytes of printable UTF-8", maxPrefix)
	}
	if p == "" {
		return nil
	}
	for part := range strings.SplitSeq(strings.TrimSuffix(p, "/"), "/") {
		if part == "" || part == "." || part == ".." {
			return invalid("prefix", "%q has a segment that is empty, '.' or '..'", p)
		}
	}
	return nil
}

func invalid(field, format string, args ...any) error {
	return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument, format, args...))
}

func (t Target) transport() (*http.Transport, error) {
	transport, err := minio.DefaultTransport(!t.Insecure)
	if err != nil {
		return nil, err
	}
	transport.MaxIdleConnsPerHost = MaxReads // a new connection costs several round trips

	if t.CAFile != "" {
		pool, err := t.roots()
		if err != nil {
			return nil, err
		}
		if transport.TLSClientConfig == nil {
			transport.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12}
		}
		transport.TLSClientConfig.RootCAs = pool
	}
	return transport, nil
}

// client makes the S3 client; it does not dial.
func (t Target) client(transport http.RoundTripper, provider credentials.Provider, tries int) (*minio.Core, error) {
	keys := credentials.New(provider)
	if t.Anonymous {
		keys = credentials.NewStatic("", "", "", credentials.SignatureAnonymous)
	}

	core, err := minio.NewCore(t.Endpoint, &minio.Options{
		Creds: keys, Secure: !t.Insecure, Region: t.Region, Transport: transport, MaxRetries: tries,
		BucketLookup: t.bucketLookup(),
	})
	if err != nil {
		return nil, invalid("endpoint", "%v", err)
	}
	return core, nil
}

func (t Target) roots() (*x509.CertPool, error) {
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool()
	}
	pem, err := textfile.Read(t.CAFile)
	if err != nil {
		return nil, invalid("ca_file", "%v", err)
	}
	if !pool.AppendCertsFromPEM(pem) {
		return nil, invalid("ca_file", "the file contains no PEM certificate")
	}
	return pool, nil
}
