package awschain

import (
	"fmt"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/awstest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

func withProfile(t *testing.T, lines ...string) []string {
	const base = "\n[profile base]\naws_access_key_id=base\naws_secret_access_key=base\n"
	return []string{"AWS_PROFILE=work", "AWS_CONFIG_FILE=" + awstest.File(t, "[profile work]\n"+strings.Join(lines, "\n")+base)}
}

func TestChainFindsEachSource(t *testing.T) {
	if !awstest.Isolated(t) {
		return
	}
	sts := awstest.StartSTS(t)
	printed := awstest.File(t, fmt.Sprintf(`{"Version":1,"AccessKeyId":"a","SecretAccessKey":%q}`, s3test.SecretKey))

	for name, c := range map[string]struct {
		env                 []string
		expires, isFromFile bool
	}{
		"variables":        {env: []string{"AWS_ACCESS_KEY_ID=a", "AWS_SECRET_ACCESS_KEY=" + s3test.SecretKey}},
		"a profile":        {env: withProfile(t, "aws_access_key_id=a", "aws_secret_access_key="+s3test.SecretKey), isFromFile: true},
		"a process":        {env: withProfile(t, "credential_process=cat "+printed)},
		"a profile's role": {env: withProfile(t, "role_arn="+awstest.Role, "source_profile=base"), expires: true},
		"a role after a process": {
			env:     withProfile(t, "role_arn="+awstest.Role, "source_profile=tool", "[profile tool]", "credential_process=mkdir "+printed+".once && cat "+printed),
			expires: true,
		},
		"a web identity":           {env: awstest.WebIdentity(t), expires: true},
		"a profile's web identity": {env: withProfile(t, "role_arn="+awstest.Role, "web_identity_token_file="+printed), expires: true},
		"a container":              {env: []string{"AWS_CONTAINER_CREDENTIALS_FULL_URI=" + sts}, expires: true},
	} {
		t.Run(name, func(t *testing.T) {
			awstest.Setenv(t, append(c.env, "AWS_ENDPOINT_URL="+sts)...)

			keys, err := Retrieve(t.Context())
			if err != nil || keys.Secret != s3test.SecretKey || keys.Expires.IsZero() == c.expires || keys.IsFromFile != c.isFromFile {
				t.Errorf("got %+v and %v, want the keys of %+v", keys, err, c)
			}
		})
	}
}

func TestChainNamesTheRemedyAndNoSecret(t *testing.T) {
	if !awstest.Isolated(t) {
		return
	}
	t.Setenv("AWS_ENDPOINT_URL", awstest.StartSTS(t))
	identity, stopped := awstest.WebIdentity(t), httptest.NewServer(nil)
	stopped.Close()

	for want, env := range map[string][]string{
		"no AWS credentials were found": nil,
		"check AWS_PROFILE":             {"AWS_PROFILE=unknown"},
		"run it by hand":                withProfile(t, "credential_process=echo "+s3test.SecretKey),
		"MFA code":                      withProfile(t, "role_arn="+awstest.Role, "source_profile=base", "mfa_serial=phone"),
		"trust policy":                  withProfile(t, "role_arn="+awstest.Role+"-2", "source_profile=base"),
		"check the network":             append(identity, "AWS_ENDPOINT_URL_STS="+stopped.URL),
	} {
		t.Run(want, func(t *testing.T) {
			awstest.Setenv(t, env...)

			_, err := Retrieve(t.Context())
			if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, s3test.SecretKey) {
				t.Errorf("got %v, want %q and no secret", err, want)
			}
		})
	}
}

// FindServer only reads settings, so nothing connects to these endpoints.
func TestServerFollowsVariablesAndProfile(t *testing.T) {
	if !awstest.Isolated(t) {
		return
	}
	profile := func(env ...string) []string {
		return append(withProfile(t, "region=eu-west-1", "endpoint_url=http://127.0.0.1:1/"), env...)
	}
	services := withProfile(t, "endpoint_url=http://127.0.0.1:1", "services=own", "[services own]", "s3 =", "  endpoint_url = https://127.0.0.1:4")
	withMFA := withProfile(t, "endpoint_url=https://127.0.0.1:6", "role_arn="+awstest.Role, "source_profile=base", "mfa_serial=phone")

	_, ca := s3test.Start(t).ProxyTLS()
	t.Chdir(filepath.Dir(ca))

	for want, env := range map[Server][]string{
		{Endpoint: "127.0.0.1:1", Region: "eu-west-1", Insecure: true}: profile(),
		{Endpoint: "127.0.0.1:2", Region: "eu-west-2"}:                 profile("AWS_ENDPOINT_URL=https://127.0.0.1:2", "AWS_DEFAULT_REGION=eu-west-2"),
		{Endpoint: "127.0.0.1:3", Region: "us-east-1"}:                 {"AWS_ENDPOINT_URL=https://127.0.0.1:2", "AWS_ENDPOINT_URL_S3=https://127.0.0.1:3"},
		{Endpoint: "127.0.0.1:4", Region: "us-east-1"}:                 services,
		{Endpoint: "127.0.0.1:5", Region: "us-east-1"}:                 append([]string{"AWS_ENDPOINT_URL=https://127.0.0.1:5"}, services...),
		{Endpoint: "127.0.0.1:6", Region: "us-east-1"}:                 withMFA,
		{Endpoint: "127.0.0.1:7", Region: "us-east-1", CAFile: ca}:     {"AWS_ENDPOINT_URL=https://127.0.0.1:7", "AWS_CA_BUNDLE=" + filepath.Base(ca)},
		{Endpoint: "127.0.0.1:8", Region: "us-east-1", Insecure: true}: {"AWS_ENDPOINT_URL=http://127.0.0.1:8", "AWS_CA_BUNDLE=" + ca},
		{Endpoint: "s3.amazonaws.com", Region: "eu-west-1"}:            profile("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true"),
	} {
		t.Run(want.Endpoint, func(t *testing.T) {
			awstest.Setenv(t, env...)
			if got, err := FindServer(t.Context()); got != want {
				t.Errorf("got %+v and %v, want %+v", got, err, want)
			}
		})
	}

	for _, wrong := range []string{"127.0.0.1:1", "ftp://127.0.0.1", "http://me:hidden@127.0.0.1", "http://127.0.0.1/path", "http://127.0.0.1?a", "http://"} {
		t.Setenv("AWS_ENDPOINT_URL", wrong)
		if _, err := FindServer(t.Context()); wire.CodeOf(err) != wire.CodeInvalidArgument || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%s: got %v, want a refusal without the password", wrong, err)
		}
	}
}

func TestAmazonHasOneEndpointForEachPartition(t *testing.T) {
	seen := map[string]int{}
	for _, region := range []string{"us-east-1", "eu-west-1", "cn-north-1", "cn-northwest-1", "us-gov-east-1", "us-gov-west-1"} {
		seen[amazonEndpoint(region)]++
	}

	for endpoint, regions := range seen {
		if regions != 2 {
			t.Errorf("got %s for %d regions, want 2", endpoint, regions)
		}
	}
}
