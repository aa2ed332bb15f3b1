package findings

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"
	"syscall"
	"testing"
)

func TestConnectionRemedy(t *testing.T) {
	for want, err := range map[string]error{
		"has expired":       &tls.CertificateVerificationError{Err: x509.CertificateInvalidError{Reason: x509.Expired}},
		"another authority": &tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}},
		"only one side":     tls.RecordHeaderError{},
		"FRAMEDB_CACERT":    ErrNeedsTLS,
		"Start the agent":   syscall.ECONNREFUSED,
		"open the port":     context.DeadlineExceeded,
	} {
		if got := ConnectionRemedy(fmt.Errorf("dial: %w", err)); !strings.Contains(got, want) {
			t.Errorf("%v: %q lacks %q", err, got, want)
		}
	}
}

func TestOwnerReportsGetRemedies(t *testing.T) {
	got := OfOwner("n2", []string{"cluster c: member 0 does not answer: WRONGPASS invalid username-password pair", "persistent instance p: killed"})
	if got[0].Cluster != "c" || !strings.Contains(got[0].Remedy, "former_password_file") || got[1].Storage != "p" || !strings.Contains(got[1].Remedy, "node n2") {
		t.Errorf("%+v", got)
	}
}
