package redisconf

import (
	"crypto/sha256"
	"fmt"
	"path"
	"strings"
)

// Names of PEM files, and of the users that mark them.
const (
	bundlePrefix = "framedb-tls-"
	bundleSuffix = ".pem"
)

// BundleName returns the name of a PEM file. It depends on the content, so a server's
// configuration shows which certificate it has loaded.
func BundleName(content []byte) string {
	sum := sha256.Sum256(content)
	return fmt.Sprintf("%s%x%s", bundlePrefix, sum[:8], bundleSuffix)
}

// IsBundle reports whether name comes from BundleName or Marker.
func IsBundle(name string) bool { return strings.HasPrefix(name, bundlePrefix) }

// Marker returns the name of the disabled ACL user that a server has if it started with the
// PEM file. Sentinel has no CONFIG GET, so only this shows what it has loaded.
func Marker(file string) string { return strings.TrimSuffix(path.Base(file), bundleSuffix) }

// TLSFiles returns the parameters that load a PEM file, as names and values. Clients log in
// with passwords, so they need no certificate.
func TLSFiles(file string) []string {
	return []string{"tls-cert-file", file, "tls-key-file", file, "tls-ca-cert-file", file, "tls-auth-clients", "no"}
}

// Listen appends the TCP port: with TLS if a PEM file is given, and otherwise in plaintext.
func (f *File) Listen(port int, file string) {
	if file == "" {
		f.Set("port", port)
		return
	}
	f.Set("port", 0)
	f.Set("tls-port", port)
	f.Set("tls-replication", "yes")
	for files := TLSFiles(file); len(files) > 0; files = files[2:] {
		f.Set(files[0], Quoted(files[1]))
	}
	f.Set("user", Marker(file), "off")
}
