package s3

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/httpapi/web"
)

// parseAddress finds the bucket in the host name or in the path, and the key. The key is never cleaned.
func (c *call) parseAddress() level {
	key := strings.TrimPrefix(c.r.URL.Path, "/")
	if label, domain, _ := strings.Cut(web.Hostname(c.r.Host), "."); c.isEndpoint(domain) && !c.isEndpoint(c.r.Host) {
		c.bucket, c.bucketInHost = label, true
	} else {
		c.bucket, key, _ = strings.Cut(key, "/")
	}
	switch c.key = objects.Key(key); {
	case key != "":
		return onObject
	case c.bucket != "":
		return onBucket
	}
	return onService
}

// isEndpoint reports whether a host is known to be the endpoint itself, without a bucket.
func (c *call) isEndpoint(host string) bool {
	host = web.Hostname(host)
	own, err := url.Parse(c.cfg.URL)
	isHost := func(name string) bool { return web.Hostname(name) == host }
	return host != "" && (err == nil && isHost(own.Host) || slices.ContainsFunc(c.cfg.Domains, isHost) || c.cfg.Web.IsAgentName(host))
}

// checkAddress refuses a request whose host name begins with one bucket and whose path does not
// name the same. The rest of that host name is unknown, so the client may mean either style.
func (c *call) checkAddress() error {
	host := web.Hostname(c.r.Host)
	label, domain, _ := strings.Cut(host, ".")
	if _, err := netip.ParseAddr(host); err == nil || c.bucketInHost || domain == "" || label == c.bucket || c.isEndpoint(host) {
		return nil
	}
	if c.isEndpoint(label) || isServiceName(host) || !hasBucket(c.cfg.Store.View(), label) {
		return nil
	}
	return invalidRequest.errorf("the host name begins with the instance %q: if that is the bucket, add %q to s3_domains in the agents' configuration; otherwise add %q",
		label, web.Clip(domain), web.Clip(host))
}

// isServiceName reports whether host is SERVICE.NAMESPACE.svc, with or without the domain of a
// Kubernetes cluster.
func isServiceName(host string) bool { return slices.Index(strings.Split(host, "."), "svc") == 2 }
