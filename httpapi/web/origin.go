package web

import (
	"cmp"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// checkBrowser keeps other web sites from using the agent through a visitor's browser. It
// refuses cross-origin changes (CSRF) and unknown host names (DNS rebinding). It checks only
// requests with headers that browsers send, so programs are not affected.
func (s *Server) checkBrowser(r *http.Request) error {
	if s.origin.Check(r) != nil {
		return wire.Errorf(wire.CodeForbidden, "a web page of another origin may not change anything here")
	}

	// Over plain HTTP, a page that reads from its own origin sends neither of these headers.
	isFromPage := r.Header["Origin"] != nil || r.Header["Sec-Fetch-Site"] != nil
	mustKnowHost := isFromPage || (looksLikeBrowser(r) && s.trustsMachine(r))
	if !mustKnowHost || s.isOwnHost(r.Host) {
		return nil
	}
	return wire.Errorf(wire.CodeForbidden, "browsers may not use the host name %q: add it to page_host in the agent's configuration, or open the agent by its IP address, as localhost or as %q", Clip(Hostname(r.Host)), s.cfg.Node)
}

// trustsMachine reports whether r may need no token, and has come through loopback or the unix socket. Being on
// this machine is then all that a caller proves, and any page in a browser there proves it too.
func (s *Server) trustsMachine(r *http.Request) bool {
	if !s.cfg.Tokens.AdmitsWithoutToken() {
		return Trusted(r)
	}

	local, isTCP := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return OnSocket(r) || (isTCP && local.IP.IsLoopback())
}

// looksLikeBrowser recognizes a browser that sends no Sec-Fetch-Site. Some let a script choose the User-Agent,
// but a script can neither remove Accept-Language, nor set Accept-Encoding or Sec-Fetch-Mode. Node.js sends
// all three.
func looksLikeBrowser(r *http.Request) bool {
	if hasBrowserAgent(r) {
		return true
	}
	if r.Header["Accept-Language"] == nil || r.Header["Sec-Fetch-Mode"] != nil {
		return false
	}

	encodings := r.Header.Get("Accept-Encoding")
	return strings.Contains(encodings, "deflate") || strings.Contains(encodings, "identity") // the latter with Range
}

func hasBrowserAgent(r *http.Request) bool {
	agent := r.UserAgent()
	return strings.HasPrefix(agent, "Mozilla/") && !strings.Contains(agent, "PowerShell/")
}

// KeepFromOtherOrigins stops pages of other origins from using a response of this type as a script or a style,
// which would show them its content. With nosniff, browsers run no other type. Pictures stay free to embed.
// A site in s3_cors_origins can still load such an object through S3, with the attribute crossorigin.
func KeepFromOtherOrigins(h http.Header, contentType string) {
	// Each of JavaScript's many types has this word, and browsers take any type of a list.
	contentType = strings.ToLower(contentType)
	if strings.Contains(contentType, "script") || strings.Contains(contentType, "text/css") {
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
	}
}

// FromOtherSite reports whether a page of another origin may have sent r. checkBrowser lets
// every GET pass, so a GET that changes something must ask this.
//
// Over plain HTTP, browsers send Sec-Fetch-Site only to loopback addresses, and a page can
// suppress Referer. It cannot forge Referer, nor set User-Agent or Authorization for another
// origin. A browser's request therefore counts as foreign unless it proves the opposite.
func (s *Server) FromOtherSite(r *http.Request) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" {
		return site != "same-origin" && site != "none"
	}
	if !hasBrowserAgent(r) && r.Header["Origin"] == nil {
		return false
	}
	page, err := url.Parse(cmp.Or(r.Header.Get("Origin"), r.Referer()))
	sameOrigin := err == nil && page.Host == r.Host || strings.HasPrefix(r.Header.Get(Authorization), "Bearer ")
	return !sameOrigin || !s.isOwnHost(r.Host)
}

// isOwnHost reports whether a Host header is an IP address or a name that no other site can
// control: localhost, the node's name, a Kubernetes service, or one of Config.PageHosts.
func (s *Server) isOwnHost(host string) bool {
	host = Hostname(host)
	for _, suffix := range []string{".localhost", ".svc", ".svc.cluster.local"} {
		if strings.HasSuffix(host, suffix) {
			return true
		}
	}
	return s.IsAgentName(host)
}

// IsAgentName reports whether host is an IP address, localhost, the node's name, its advertised
// host or one of Config.PageHosts.
func (s *Server) IsAgentName(host string) bool {
	host = Hostname(host)
	if _, err := netip.ParseAddr(host); err == nil {
		return true
	}
	if slices.ContainsFunc(s.cfg.PageHosts, func(name string) bool { return Hostname(name) == host }) {
		return true
	}
	return host == "localhost" || host == strings.ToLower(string(s.cfg.Node)) || host == s.advertised()
}

// advertised is the host by which the other agents reach this one.
func (s *Server) advertised() string {
	for _, m := range s.cfg.Members() {
		if m.Name == s.cfg.Node {
			return Hostname(m.Address)
		}
	}
	return ""
}

// Hostname strips the port from host and normalizes it for comparison.
func Hostname(host string) string {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	return strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
}

// checkDeployment rejects a request that is meant for another deployment. That happens
// when this agent reuses the address of one of that deployment's agents.
func (s *Server) checkDeployment(r *http.Request) error {
	intended := r.Header.Get(wire.HeaderDeployment)
	if intended == "" {
		return nil
	}
	if deployment := s.cfg.Deployment(); deployment != "" && deployment != intended {
		return wire.Errorf(wire.CodeWrongDeployment, "this agent belongs to deployment %s, but the request is for %s: use another agent", deployment, intended)
	}
	return nil
}
