package process

import (
	"bytes"
	"context"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/redisconf"
	"github.com/framedb/framedb/internal/memory/redisdial"
)

// tlsDir is the directory below Config.Dir that holds the servers' current PEM file.
const tlsDir = ".tls"

// localDialer returns the dialer for servers on this machine. It accepts both protocols,
// because the traffic crosses no network.
func (c *Config) localDialer() redisdial.Dialer {
	if c.TLS == nil {
		return redisdial.Dialer{}
	}
	return redisdial.Dialer{TLS: wire.TLSSwitching, Authority: c.TLS.Authority, AllowExpired: true}
}

// tlsFile returns the path of the PEM file for a cluster's servers, or "" if the spec has no
// TLS. It writes a validated copy, so a server never sees a half-replaced certificate.
func (d *Driver) tlsFile(spec *wire.ClusterSpec) (string, error) {
	if !spec.TLS {
		return "", nil
	}
	bundle, err := d.cfg.TLS.Bundle()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(d.cfg.Dir, tlsDir)
	path := filepath.Join(dir, redisconf.BundleName(bundle))
	d.bundle.Lock()
	defer d.bundle.Unlock()
	if current, err := os.ReadFile(path); err == nil && bytes.Equal(current, bundle) {
		return path, nil
	}
	if err := os.RemoveAll(dir); err != nil { // running servers do not read their file again
		return "", err
	}
	if err := makeDir(dir, 0o700); err != nil {
		return "", err
	}
	return path, writeFile(path, bundle)
}

// memberTLS returns the deploy.MemberTLS of this node's members of a cluster.
func (d *Driver) memberTLS(spec *wire.ClusterSpec) deploy.MemberTLS {
	file, err := d.tlsFile(spec)
	if err == nil {
		_, err = d.cfg.TLS.Bundle()
	}
	if err != nil {
		return deploy.MemberTLS{Problem: wire.AsError(err).Message}
	}
	return deploy.MemberTLS{File: file}
}

// listen appends a server's port to its configuration. Without a certificate it names a
// file that does not exist, so the server can never start in plaintext.
func (c *Config) listen(f *redisconf.File, s server, spec *wire.ClusterSpec) {
	file := ""
	if spec.TLS {
		bundle, _ := c.TLS.Bundle() // provideTLS reports the error
		file = filepath.Join(c.Dir, tlsDir, redisconf.BundleName(bundle))
	}
	f.Listen(s.Port, file)
}

// provideTLS writes the PEM file if conf needs one, and marks s accordingly.
func (d *Driver) provideTLS(s *server, conf []byte) error {
	s.tls = bytes.Contains(conf, []byte("\ntls-port "))
	_, err := d.tlsFile(&wire.ClusterSpec{TLS: s.tls})
	return err
}

// portFlag returns the argument that precedes the server's port on its command line.
func (s server) portFlag() string {
	if s.tls {
		return tlsPortFlag
	}
	return "--port"
}

const tlsPortFlag = "--tls-port"

// forwarderTLS returns the TLS state and the authority for a cluster's forwarder.
func (d *Driver) forwarderTLS(name wire.ClusterName) (state wire.TLSState, ca string) {
	dialer := d.cfg.TLS.Dialer(name)
	if dialer.TLS == wire.TLSOff {
		return wire.TLSOff, ""
	}
	return dialer.TLS, dialer.Authority.PEM(context.Background()) // an agent has it in memory
}

// forwarderPredatesTLS reports whether a running forwarder is about to meet TLS for the first
// time. It may be of an older version, because upgrades leave it running.
func (d *Driver) forwarderPredatesTLS(c *cluster) bool {
	var f forwarderFile
	return d.cfg.TLS.Dialer(c.name).TLS != wire.TLSOff && readJSON(c.forwarder.conf(), &f) == nil && f.TLS == wire.TLSOff
}
