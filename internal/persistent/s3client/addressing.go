package s3client

import (
	"context"
	"net"
	"net/url"
	"os"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/framedb/framedb/internal/persistent/awschain"
)

// bucketLookup says whether requests name the bucket in their host or in their path.
func (t Target) bucketLookup() minio.BucketLookupType {
	switch {
	case strings.Contains(t.Bucket, "_"): // not valid in a host name
		return minio.BucketLookupPath
	case t.VirtualHost && !t.needsPath():
		return minio.BucketLookupDNS
	}
	return minio.BucketLookupAuto
}

// needsPath reports whether the bucket cannot be a part of the host, although the profile may ask for
// that: an IP address has no subdomains, and a wildcard certificate covers no name with a dot.
func (t Target) needsPath() bool {
	host := (&url.URL{Host: t.Endpoint}).Hostname()
	return net.ParseIP(host) != nil || (strings.Contains(t.Bucket, ".") && !t.Insecure)
}

// agentWantsDualStack reads AWS's setting in this process. The profile counts only for a target that
// takes its credentials from there.
func (t Target) agentWantsDualStack() bool {
	if t.Credentials == awsCredentials {
		if server, err := awschain.FindServer(context.Background()); err == nil {
			return server.DualStack
		}
	}
	return awschain.WantsDualStack(os.Getenv("AWS_USE_DUALSTACK_ENDPOINT"))
}
