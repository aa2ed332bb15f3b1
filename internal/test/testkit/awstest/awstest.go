// Package awstest keeps the tests of AWS's chain of credentials away from any real account, and stands in for STS.
package awstest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

const isolatedEnv = "FRAMEDB_TEST_WITHOUT_AWS"

// Isolated reports whether the test runs alone, in a network that has only loopback, and without the user's AWS
// settings. Otherwise it runs the test again in that way, and the caller returns.
func Isolated(t *testing.T) bool {
	t.Helper()
	if os.Getenv(isolatedEnv) != "" {
		return true
	}
	t.Parallel()

	isolate := []string{"--map-root-user", "--net", "sh", "-ec", `ip link set lo up; exec "$@"`, "sh"}
	if out, err := exec.Command("unshare", append(isolate, "true")...).CombinedOutput(); err != nil {
		t.Skipf("it needs a network namespace and iproute2: %v: %s", err, out)
	}

	again := exec.Command("unshare", append(isolate, os.Args[0], "-test.timeout=5m", "-test.run=^"+t.Name()+"$")...)
	again.Env = slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "AWS_") })
	again.Env = append(again.Env, isolatedEnv+"=1", "AWS_EC2_METADATA_DISABLED=true",
		"AWS_CONFIG_FILE="+os.DevNull, "AWS_SHARED_CREDENTIALS_FILE="+os.DevNull)

	if out, err := again.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
	return false
}

// Setenv takes entries of the form NAME=VALUE.
func Setenv(t *testing.T, entries ...string) {
	for _, entry := range entries {
		name, value, _ := strings.Cut(entry, "=")
		t.Setenv(name, value)
	}
}

// File returns the path of a new file.
func File(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Role is the only one that StartSTS gives out.
const Role = "arn:aws:iam::123456789012:role/reader"

// StartSTS answers AssumeRole, AssumeRoleWithWebIdentity and a container's GET with the keys of s3test. It returns its URL.
func StartSTS(t *testing.T) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		expires := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)

		switch {
		case r.Method == http.MethodGet:
			fmt.Fprintf(w, `{"AccessKeyId":%q,"SecretAccessKey":%q,"Token":"session","Expiration":%q}`, s3test.AccessKey, s3test.SecretKey, expires)
		case r.FormValue("RoleArn") == Role:
			fmt.Fprintf(w, "<%[1]sResponse><%[1]sResult><Credentials><AccessKeyId>%s</AccessKeyId><SecretAccessKey>%s</SecretAccessKey>"+
				"<SessionToken>session</SessionToken><Expiration>%s</Expiration></Credentials></%[1]sResult></%[1]sResponse>",
				r.FormValue("Action"), s3test.AccessKey, s3test.SecretKey, expires)
		default:
			http.Error(w, "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>", http.StatusForbidden)
		}
	}))

	t.Cleanup(server.Close)
	return server.URL
}

// WebIdentity returns the variables that EKS gives a pod whose service account has a role.
func WebIdentity(t *testing.T) []string {
	return []string{"AWS_ENDPOINT_URL_STS=" + StartSTS(t), "AWS_ROLE_ARN=" + Role, "AWS_WEB_IDENTITY_TOKEN_FILE=" + File(t, "identity")}
}
