package awschain

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/awstest"
)

func TestFilesMayBeginWithATilde(t *testing.T) {
	if !awstest.Isolated(t) {
		return
	}

	for _, variable := range []string{"AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"} {
		t.Run(variable, func(t *testing.T) {
			path := awstest.File(t, "[default]\naws_access_key_id=home\naws_secret_access_key=secret\n")
			awstest.Setenv(t, "HOME="+filepath.Dir(path), variable+"=~/"+filepath.Base(path))

			if keys, err := Retrieve(t.Context()); keys.Access != "home" {
				t.Errorf("got %q and %v, want the key in the file", keys.Access, err)
			}
			if got := SecretPaths(); !slices.Contains(got, path) {
				t.Errorf("got the secret paths %q, want %s among them", got, path)
			}
		})
	}
}

func TestServerFollowsAddressingAndDualStack(t *testing.T) {
	if !awstest.Isolated(t) {
		return
	}

	const virtual = "s3 =\n  # a comment\n  addressing_style = virtual\n"
	for name, c := range map[string]struct {
		env                    []string
		virtualHost, dualStack bool
	}{
		"nothing":          {nil, false, false},
		"virtual":          {withProfile(t, virtual), true, false},
		"default profile":  {[]string{"AWS_CONFIG_FILE=" + awstest.File(t, "[default]\n"+virtual)}, true, false},
		"another profile":  {withProfile(t, "region=eu-west-1", "[profile other]", virtual), false, false},
		"another service":  {withProfile(t, "s3 =", "other =", "  addressing_style = virtual"), false, false},
		"variable":         {[]string{"AWS_USE_DUALSTACK_ENDPOINT=true"}, false, true},
		"profile":          {withProfile(t, "use_dualstack_endpoint=true"), false, true},
		"nested":           {withProfile(t, "s3 =", "  use_dualstack_endpoint = True"), false, true},
		"variable says no": {append(withProfile(t, "use_dualstack_endpoint=true"), "AWS_USE_DUALSTACK_ENDPOINT=false"), false, false},
	} {
		t.Run(name, func(t *testing.T) {
			awstest.Setenv(t, c.env...)
			got, err := FindServer(t.Context())
			if err != nil || got.VirtualHost != c.virtualHost || got.DualStack != c.dualStack {
				t.Errorf("got %+v and %v, want %+v", got, err, c)
			}
		})
	}
}

func TestServerNamesAPathAsTheCause(t *testing.T) {
	if !awstest.Isolated(t) {
		return
	}

	t.Setenv("AWS_ENDPOINT_URL", "http://127.0.0.1/storage/s3")
	if _, err := FindServer(t.Context()); err == nil || !strings.Contains(err.Error(), "has a path") {
		t.Errorf("got %v, want the path as the cause", err)
	}
}
