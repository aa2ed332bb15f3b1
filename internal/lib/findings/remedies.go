package findings

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"strings"
	"syscall"
)

// ErrNeedsTLS is returned when an agent refuses a plaintext request.
var ErrNeedsTLS = errors.New("it requires TLS")

// ConnectionRemedy says what to do about a failed connection to an agent.
func ConnectionRemedy(err error) string {
	var (
		invalid   x509.CertificateInvalidError
		untrusted *tls.CertificateVerificationError
		plaintext tls.RecordHeaderError
		op        *net.OpError
	)
	switch {
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return "Its certificate has expired or is not valid yet. Renew its tls_cert_file, and check the clocks."
	case errors.As(err, &untrusted):
		return "Its certificate is from another authority. Give all agents the same tls_ca_file, and certificates signed by it."
	case errors.As(err, &op) && op.Op == "remote error": // a TLS alert
		return "It rejects the certificate of this node. Check that it has not expired, and that all agents have the same tls_ca_file."
	case errors.Is(err, ErrNeedsTLS):
		return "Set tls_cert_file, tls_key_file and tls_ca_file on all agents, and FRAMEDB_CACERT for the command line."
	case errors.As(err, &plaintext), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET):
		return "If this persists, only one side uses TLS. Set tls_cert_file, tls_key_file and tls_ca_file on all agents."
	case errors.Is(err, syscall.ECONNREFUSED):
		return "Nothing listens on that port. Start the agent."
	}
	return "Check that the node is up, and open the port between the nodes."
}

// RedisRemedy returns the remedy for a reason that quotes a known error code of Redis,
// and "" for any other. Reasons are stored as text.
func RedisRemedy(reason string) string {
	if strings.Contains(reason, "WRONGPASS") {
		return "The agent's password_file does not hold the password that Redis runs with. " +
			"Put the new password in password_file and the old one in former_password_file on all nodes, and restart their agents."
	}
	return ""
}

// WaitRemedy returns the remedy if a cluster's reason says that it waits for members, or else "".
func WaitRemedy(reason string) string {
	if strings.Contains(reason, "whose data may be newer") {
		return "Bring back the members that it waits for. Force a failover only if they will not return."
	}
	return ""
}
