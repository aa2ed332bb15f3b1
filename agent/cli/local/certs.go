package local

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/certs"
	"github.com/framedb/framedb/internal/lib/destination"
)

const (
	authorityName = "ca"
	authorityDays = 3650
)

// Certs is `framedb certs`.
func Certs() *cobra.Command {
	var dir string
	var days int
	cmd := &cobra.Command{
		Use:   "certs HOST...",
		Short: "Create a certificate authority and TLS certificates for agents and Redis",
		Long: `Create HOST.crt and HOST.key for each HOST, which is a server's IP address or
DNS name. They are signed by the authority in ca.crt and ca.key, which is created
if the directory has none. Run it again to add a server or to renew a certificate.

Give each agent its two files and ca.crt as tls_cert_file, tls_key_file and
tls_ca_file. Keep ca.key off the servers: whoever has it can join the deployment.

For clusters with TLS, also give it HOST_redis.crt and HOST_redis.key as
redis_tls_cert_file and redis_tls_key_file.

A certificate for Redis from another tool must be valid for framedb-redis. It must not
be valid for framedb-agent, be an authority or have the agent's key, because Redis could
then pose as an agent. With an intermediate authority, tls_ca_file needs its root too.`,
		Example: "  framedb certs 192.0.2.1 192.0.2.2 192.0.2.3",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, hosts []string) error {
			if err := config.CheckRange(int64(days), 1, authorityDays); err != nil {
				return wire.InField("--days", err)
			}
			for _, host := range hosts {
				if err := checkCertHost(host); err != nil {
					return err
				}
			}
			return issueCertificates(cmd.Context(), cmd.OutOrStdout(), dir, hosts, days)
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "framedb-certs", "directory for the authority and the certificates")
	cmd.Flags().IntVar(&days, "days", 365, "how long the certificates are valid")
	return cmd
}

func checkCertHost(host string) error {
	if host == authorityName || net.ParseIP(host) == nil && wire.NodeName(host).Validate() != nil {
		return wire.InField("HOST", wire.Errorf(wire.CodeInvalidArgument, "%q cannot be used: give an IP address or a lowercase DNS name other than %q, without a port", host, authorityName))
	}
	return nil
}

func issueCertificates(ctx context.Context, out io.Writer, dir string, hosts []string, days int) error {
	authority, err := openAuthority(ctx, dir)
	if err != nil {
		return wire.InField("--dir", wire.Errorf(wire.CodeInvalidArgument, "%v: give a writable directory that has both ca.crt and ca.key, or neither", err))
	}
	fmt.Fprintf(out, "%s.crt is the authority\n", filepath.Join(dir, authorityName))
	for _, host := range hosts {
		for _, holder := range []struct{ name, suffix string }{{certs.Name, ""}, {certs.RedisName, "_redis"}} {
			cert := hostCertificate(host, holder.name, days, authority.Leaf)
			base := filepath.Join(dir, host+holder.suffix)
			if err := writeKeyPair(ctx, base, cert, &authority); err != nil {
				return err
			}
			fmt.Fprintf(out, "%[1]s.crt and %[1]s.key are valid until %s\n", base, cert.NotAfter.Format(time.DateOnly))
		}
	}
	return nil
}

// hostCertificate returns the template of a certificate for host and the DNS name of its holder.
func hostCertificate(host, name string, days int, authority *x509.Certificate) *x509.Certificate {
	cert := newCertificate(host, days)
	cert.NotAfter = slices.MinFunc([]time.Time{cert.NotAfter, authority.NotAfter}, time.Time.Compare)
	cert.KeyUsage, cert.ExtKeyUsage = x509.KeyUsageDigitalSignature, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	if name == certs.Name {
		cert.ExtKeyUsage = append(cert.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
	}
	cert.DNSNames = []string{name}
	if ip := net.ParseIP(host); ip != nil {
		cert.IPAddresses = []net.IP{ip}
	} else if host != certs.Name {
		cert.DNSNames = append(cert.DNSNames, host)
	}
	return cert
}

// openAuthority loads the certificate authority in dir. If neither of its files exists,
// openAuthority creates them first.
func openAuthority(ctx context.Context, dir string) (tls.Certificate, error) {
	base := filepath.Join(dir, authorityName)
	_, errCert := os.Stat(base + ".crt")
	_, errKey := os.Stat(base + ".key")
	if errors.Is(errCert, fs.ErrNotExist) && errors.Is(errKey, fs.ErrNotExist) {
		cert := newCertificate("FrameDB authority", authorityDays)
		cert.IsCA, cert.MaxPathLenZero, cert.KeyUsage = true, true, x509.KeyUsageCertSign
		if err := writeKeyPair(ctx, base, cert, nil); err != nil {
			return tls.Certificate{}, err
		}
	}
	return tls.LoadX509KeyPair(base+".crt", base+".key")
}

// newCertificate returns a certificate template. It is backdated by an hour, for servers
// whose clocks are behind.
func newCertificate(name string, days int) *x509.Certificate {
	now := time.Now()
	return &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(-time.Hour), NotAfter: now.AddDate(0, 0, days), BasicConstraintsValid: true}
}

// writeKeyPair writes base.crt and base.key. Without a signer the certificate is self-signed.
func writeKeyPair(ctx context.Context, base string, cert *x509.Certificate, signer *tls.Certificate) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	if signer == nil {
		signer = &tls.Certificate{Leaf: cert, PrivateKey: key}
	}
	certDER, errCert := x509.CreateCertificate(rand.Reader, cert, signer.Leaf, key.Public(), signer.PrivateKey)
	keyDER, errKey := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(errCert, errKey, destination.MakeDir(filepath.Dir(base), 0o700)); err != nil {
		return err
	}
	if err := writePEM(ctx, base+".key", &pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}, 0o600); err != nil {
		return err
	}
	return writePEM(ctx, base+".crt", &pem.Block{Type: "CERTIFICATE", Bytes: certDER}, 0o644)
}

func writePEM(ctx context.Context, file string, block *pem.Block, mode fs.FileMode) error {
	to, err := destination.Find(file)
	if err != nil {
		return err
	}
	return to.Copy(ctx, bytes.NewReader(pem.EncodeToMemory(block)), mode)
}
