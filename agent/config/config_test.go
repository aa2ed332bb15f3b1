package config

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/framedb/framedb/client/wire"
)

// load runs Load with flags as typed, the environment and a file, which may be
// empty.
func load(t *testing.T, args, environ []string, file string) (Config, error) {
	t.Helper()
	flags := pflag.NewFlagSet("agent", pflag.ContinueOnError)
	Flags(flags)
	if file != "" {
		path := filepath.Join(t.TempDir(), "agent.yaml")
		if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		environ = append(environ, "FRAMEDB_CONFIG="+path)
	}
	if err := flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	return Load(flags, environ)
}

func TestConfigPrefersFlagThenEnvironmentThenFile(t *testing.T) {
	c, err := load(t,
		[]string{"--listen", "127.0.0.1:1", "--node-tag", "a", "--node-tag", "b"},
		[]string{"FRAMEDB_LISTEN=127.0.0.1:2", "FRAMEDB_NODE_NAME=env", "FRAMEDB_REDIS_PORT=7000", "FRAMEDB_JOIN=h1:1,h2:2"},
		"listen: 127.0.0.1:3\nnode_name: file\ndata_dir: /x\nnode_tag: [c]\nlog_level: debug\n")
	if err != nil {
		t.Fatal(err)
	}
	if c.Listen != "127.0.0.1:1" || c.NodeName != "env" || c.DataDir != "/x" || c.LogLevel != "debug" || c.RedisPort != 7000 {
		t.Errorf("merged wrongly: %+v", c)
	}
	if !slices.Equal(c.NodeTags, []wire.NodeTag{"a", "b"}) || !slices.Equal(c.Join, []string{"h1:1", "h2:2"}) {
		t.Errorf("lists: %v %v", c.NodeTags, c.Join)
	}
	if c.Socket != "/x/agent.sock" || c.SocketDir != "/x/sockets" {
		t.Errorf("paths do not follow the data directory: %s %s", c.Socket, c.SocketDir)
	}
}

func TestOnlyDevWithoutFilesAdmitsItsOwnUser(t *testing.T) {
	for _, c := range []struct {
		config Config
		want   bool
	}{
		{Config{}, false},
		{Config{Dev: true}, true},
		{Config{Dev: true, APITokensFile: "tokens"}, false},
		{Config{Dev: true, NarrowTokensFile: "narrow"}, false},
	} {
		if got := AccessOf(&c.config).AdmitsOwnUser; got != c.want {
			t.Errorf("%+v: got %v, want %v", AccessOf(&c.config), got, c.want)
		}
	}
}

func TestAnonymousRoleIsNoneByDefault(t *testing.T) {
	if c, err := load(t, []string{"--dev"}, nil, ""); err != nil || AdmitsAnonymous(&c) {
		t.Errorf("got the role %q and %v, want none", c.AnonymousRole, err)
	}

	for file, want := range map[string]string{"anonymous_role: consumer": "reader", "s3_create_buckets: true": "anonymous_role"} {
		if _, err := load(t, []string{"--dev"}, nil, file); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "known keys") {
			t.Errorf("%s: got %v, want an error that names %s", file, err, want)
		}
	}
}

func TestStandaloneAgentPrefersSQLiteUnlessItNamesAServer(t *testing.T) {
	for name, c := range map[string]struct {
		config           Config
		hasMariaDB, want bool
	}{
		"MariaDB is installed":       {Config{}, true, true},
		"MariaDB is named":           {Config{MariaDB: "mariadbd"}, true, false},
		"a missing MariaDB is named": {Config{MariaDB: "mariadbd"}, false, true},
		"TiDB is named":              {Config{TiDBServer: "tidb-server"}, false, false},
		"further agents will come":   {Config{Expect: 3}, true, false},
		"Kubernetes":                 {Config{Driver: KubernetesDriver}, true, false},
		"a personal agent":           {Config{Personal: true, MariaDB: "mariadbd"}, true, true},
	} {
		if got := PrefersSQLite(&c.config, c.hasMariaDB); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestDevFlagSetsDefaults(t *testing.T) {
	c, err := load(t, []string{"--dev"}, nil, "")
	if err != nil {
		t.Fatal(err)
	}
	if c.Listen != "127.0.0.1:5000" || !c.StopProcessesOnExit || !slices.Equal(c.NodeTags, []wire.NodeTag{"node-1", "node-a"}) {
		t.Errorf("dev: %+v", c)
	}
	c, err = load(t, []string{"--dev", "--data-dir", "/x"}, nil, "")
	if err != nil || c.StopProcessesOnExit {
		t.Errorf("a dev agent with a data directory of its own ends Redis: %v", err)
	}
	c, err = load(t, []string{"--dev"}, []string{"FRAMEDB_STOP_PROCESSES_ON_EXIT=false"}, "")
	if err != nil || c.StopProcessesOnExit {
		t.Errorf("stop_processes_on_exit is not heard: %v", err)
	}
}

func TestBadConfigurationNamesTheKey(t *testing.T) {
	long := "/" + strings.Repeat("x", 120)
	cases := []struct {
		name  string
		args  []string
		env   []string
		file  string
		field string
	}{
		{"unknown key in file", nil, nil, "listn: x", "listn"},
		{"nested key in file", nil, nil, "raft: {bind: x}", "raft.bind"},
		{"unknown variable", nil, []string{"FRAMEDB_LISTN=x"}, "", "FRAMEDB_LISTN"},
		{"no such file", []string{"--config", "/nonexistent.yaml"}, nil, "", "config"},
		{"no YAML", nil, nil, "a: [", "config"},
		{"a second document", nil, nil, "dev: true\n---\nlog_level: debug", "config"},
		{"no number", nil, nil, "redis_port: many", "redis_port"},
		{"no number in the environment", nil, []string{"FRAMEDB_EXPECT=3x"}, "", "expect"},
		{"no boolean", nil, nil, "dev: [1]", "dev"},
		{"list in a list", nil, nil, "join: [[a]]", "join[0]"},
		{"address", []string{"--listen", "5000"}, nil, "", "listen"},
		{"S3 address", []string{"--s3-listen", "5003"}, nil, "", "s3_listen"},
		{"port", []string{"--listen", "h:70000"}, nil, "", "listen"},
		{"long socket", []string{"--socket", long}, nil, "", "socket"},
		{"long data dir", []string{"--data-dir", long}, nil, "", "socket"},
		{"node name", []string{"--node-name", "UP"}, nil, "", "node_name"},
		{"node tag", []string{"--node-tag", "../x"}, nil, "", "node_tag"},
		{"empty node tag", nil, []string{"FRAMEDB_NODE_TAG="}, "", "node_tag"},
		{"driver", nil, []string{"FRAMEDB_DRIVER=nomad"}, "", "driver"},
		{"secret file", nil, []string{"FRAMEDB_SECRET_FILE=/nonexistent"}, "", "secret_file"},
		{"password file", nil, []string{"FRAMEDB_PASSWORD_FILE=/nonexistent"}, "", "password_file"},
		{"a wildcard as S3 domain", nil, []string{"FRAMEDB_S3_DOMAINS=s3.example,*.s3.example"}, "", "s3_domains"},
		{"an origin with a path", nil, []string{"FRAMEDB_S3_CORS_ORIGINS=https://a.example,https://b.example/"}, "", "s3_cors_origins"},
		{"any origin with --dev", []string{"--dev"}, []string{"FRAMEDB_S3_CORS_ORIGINS=*"}, "", "s3_cors_origins"},
		{"any origin with an anonymous role", nil, []string{"FRAMEDB_S3_CORS_ORIGINS=*"}, "anonymous_role: reader", "s3_cors_origins"},
		{"a URL as page host", nil, []string{"FRAMEDB_PAGE_HOST=a.example,https://b.example/"}, "", "page_host"},
		{"API tokens", nil, []string{"FRAMEDB_API_TOKENS_FILE=/nonexistent"}, "", "api_tokens_file"},
		{"redis port", nil, []string{"FRAMEDB_REDIS_PORT=70000"}, "", "redis_port"},
		{"join", nil, []string{"FRAMEDB_JOIN=host"}, "", "join"},
		{"log level", nil, []string{"FRAMEDB_LOG_LEVEL=loud"}, "", "log_level"},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			_, err := load(t, c.args, c.env, c.file)
			var e *wire.Error
			if !errors.As(err, &e) {
				t.Fatalf("got %v, want a typed error", err)
			}
			if e.Field != c.field || e.Code.HTTPStatus() != 400 {
				t.Errorf("got field %q, code %s: %v; want field %q", e.Field, e.Code, e, c.field)
			}
		})
	}
}

func TestConfigIgnoresForeignVariables(t *testing.T) {
	_, err := load(t, nil, []string{"FRAMEDB_ADDR=http://x", "FRAMEDB_TOKEN_FILE=/x", "FRAMEDB_SERVICE_HOST=10.0.0.1", "FRAMEDB_SERVICE_PORT_API=5000",
		"FRAMEDB_PORT=tcp://10.0.0.1:5000", "FRAMEDB_PORT_5000_TCP_ADDR=10.0.0.1", "FRAMEDB_API_SERVICE_HOST=x", "FRAMEDBX=1"}, "")
	if err != nil {
		t.Fatal(err)
	}
}

func TestEffectiveConfigRoundTrips(t *testing.T) {
	c, err := load(t, []string{"--data-dir", "/x", "--node-tag", "n"}, []string{"FRAMEDB_LOG_FORMAT=json"}, "")
	if err != nil {
		t.Fatal(err)
	}
	again, err := load(t, nil, nil, c.YAML())
	if err != nil {
		t.Fatal(err)
	}
	if again.YAML() != c.YAML() {
		t.Errorf("got\n%s\nwant\n%s", again.YAML(), c.YAML())
	}
}

func TestConfigReportsAllInvalidValues(t *testing.T) {
	_, err := load(t, []string{"--listen", "x"}, []string{"FRAMEDB_REDIS_PORT=70000", "FRAMEDB_LOG_LEVEL=loud"}, "")
	for _, key := range []string{"listen: ", "\nredis_port: ", "\nlog_level: "} {
		if err == nil || !strings.Contains("\n"+err.Error(), key) {
			t.Errorf("%q is not in %v", key, err)
		}
	}
}

// TestPackagedConfigLoads loads the configuration file that the package installs.
func TestPackagedConfigLoads(t *testing.T) {
	file, err := os.ReadFile("../../deploy/package/agent.yaml")
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := load(t, nil, nil, string(file))
	if err != nil || cfg.DataDir != "/var/lib/framedb" || cfg.Listen != "127.0.0.1:5000" {
		t.Errorf("%+v, %v", cfg, err)
	}
	multiple, err := load(t, nil, nil, regexp.MustCompile(`(?m)^#([a-z]+:)`).ReplaceAllString(string(file), "$1"))
	if err != nil || multiple.Expect != 3 || len(multiple.Join) != 2 {
		t.Errorf("with the lines for several servers: %+v, %v", multiple, err)
	}
}

func TestTLSFilesAreGivenTogether(t *testing.T) {
	for field, c := range map[string]Config{
		"tls_key_file": {TLSCertFile: "a.crt", TLSCAFile: "ca.crt"},
		"tls_ca_file":  {TLSCertFile: "a.crt", TLSKeyFile: "a.key"},
		"tls_optional": {TLSOptional: true},
	} {
		if errs := c.checkTLS(); len(errs) != 1 || wire.AsError(errs[0]).Field != field || !errors.Is(errs[0], wire.ErrInvalidArgument) {
			t.Errorf("%s: %v", field, errs)
		}
	}
}

func TestConfigAcceptsTokensThatGetAWarning(t *testing.T) {
	wide, narrow := filepath.Join(t.TempDir(), "wide"), filepath.Join(t.TempDir(), "narrow")
	for file, text := range map[string]string{wide: `ada admin "0123456789abcdef"`, narrow: `bob reader fedcba9876543210 sources="gate-*"`} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	if _, err := load(t, nil, []string{"FRAMEDB_API_TOKENS_FILE=" + wide, "FRAMEDB_NARROW_TOKENS_FILE=" + narrow}, ""); err != nil {
		t.Errorf("got %v, want a valid configuration", err)
	}
}

func TestTokensFileMayBeAFolder(t *testing.T) {
	folder := t.TempDir()
	file := filepath.Join(folder, "tokens")
	if err := os.WriteFile(file, []byte("ada admin 0123456789abcdef"), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, given := range []string{folder, file} {
		cfg, err := load(t, nil, []string{"FRAMEDB_API_TOKENS_FILE=" + given}, "")
		if err != nil || cfg.APITokensFile != file {
			t.Errorf("%s: got %q and %v, want %q", given, cfg.APITokensFile, err, file)
		}
	}
}

func TestLocalOnlyNeedsLoopbackAndNoAdvertise(t *testing.T) {
	for file, want := range map[string]bool{
		"listen: 127.0.0.1:5000":                       true,
		"listen: localhost:5000":                       true,
		"listen: '[::1]:5000'":                         true,
		"listen: 127.0.0.1:5000\nadvertise: 192.0.2.1": false,
		"listen: 192.0.2.1:5000":                       false,
		"listen: ':5000'":                              false,
		"":                                             false,
	} {
		if c, err := load(t, nil, nil, file); err != nil || c.extra.LocalOnly != want {
			t.Errorf("%q: got %v and %v, want %v", file, c.extra.LocalOnly, err, want)
		}
	}
}
