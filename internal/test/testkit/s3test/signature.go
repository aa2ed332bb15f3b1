package s3test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
)

var authorization = regexp.MustCompile(`^AWS4-HMAC-SHA256 Credential=([^/]+)/\d{8}/([^/]+)/s3/aws4_request, ?SignedHeaders=([^,]+), ?Signature=(\w+)$`)

// authenticate checks the request's AWS Signature Version 4, which gofakes3
// ignores. If it returns false, it has sent the refusal. The body is covered only
// through the signed Content-MD5 header, which gofakes3 checks.
func authenticate(w http.ResponseWriter, r *http.Request) bool {
	m := authorization.FindStringSubmatch(r.Header.Get("Authorization"))
	at, err := time.Parse(amzDate, r.Header.Get("X-Amz-Date"))
	if m == nil || err != nil {
		Refuse(w, http.StatusForbidden, "AccessDenied", "the request is not signed")
		return false
	}
	switch accessKey, region, headers, got := m[1], m[2], m[3], m[4]; {
	case accessKey != AccessKey:
		Refuse(w, http.StatusForbidden, "InvalidAccessKeyId", "unknown access key")
	case region != Region:
		w.Header().Set("X-Amz-Bucket-Region", Region)
		Refuse(w, http.StatusBadRequest, "AuthorizationHeaderMalformed", "wrong region")
	case got != signature(r, at, headers):
		Refuse(w, http.StatusForbidden, "SignatureDoesNotMatch", "wrong signature")
	default:
		return true
	}
	return false
}

const amzDate = "20060102T150405Z"

// signature computes the signature of r over a semicolon-separated list of headers.
func signature(r *http.Request, at time.Time, headers string) string {
	canonical := []string{r.Method, s3utils.EncodePath(r.URL.Path), strings.ReplaceAll(r.URL.Query().Encode(), "+", "%20")}
	for name := range strings.SplitSeq(headers, ";") {
		value := strings.Join(r.Header.Values(name), ",")
		if name == "host" {
			value = r.Host
		}
		canonical = append(canonical, name+":"+value)
	}
	canonical = append(canonical, "", headers, r.Header.Get("X-Amz-Content-Sha256"))
	text := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s/%s/s3/aws4_request\n%x",
		at.Format(amzDate), at.Format("20060102"), Region, sha256.Sum256([]byte(strings.Join(canonical, "\n"))))
	return signer.PostPresignSignatureV4(text, at, SecretKey, Region) // signs any text
}
