package agent

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/framedb/framedb/agent/cli/local"
	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/kustomize"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// Each overlay sets only environment variables that the agent knows, and they form a valid
// configuration.
func TestManifestsConfigureAgent(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	secret := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(secret, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		overlay, ip string
		expect      int
	}{{"base", "10.0.0.7", 3}, {"single", "10.0.0.7", 1}, {"production", "10.0.0.7", 3}, {"production", "fd00::7", 3}} {
		overlay, expect := c.overlay, c.expect
		t.Run(overlay+" at "+c.ip, func(t *testing.T) {
			env := environOf(t, overlay, map[string]string{"metadata.namespace": "elsewhere", "spec.nodeName": "node1", "status.hostIP": c.ip})
			for i, kv := range env {
				if name, _, _ := strings.Cut(kv, "="); strings.HasSuffix(name, "_FILE") {
					env[i] = name + "=" + secret
				}
			}
			flags := local.Agent(Run, version).Flags()
			cfg, err := config.Load(flags, env)
			if err != nil {
				t.Fatal(err)
			}
			if cfg.Driver != "kubernetes" || cfg.Namespace != "elsewhere" || cfg.NodeName != "node1" || cfg.Expect != expect ||
				!slices.Equal(cfg.Join, []string{"framedb-agents.elsewhere.svc:5002"}) || cfg.GossipBind != net.JoinHostPort(c.ip, "5002") {
				t.Errorf("%+v", cfg)
			}
			host, _, _ := net.SplitHostPort(cfg.Listen)
			if production := overlay == "production"; production != (cfg.TLSCertFile != "") || production != (host == c.ip) {
				t.Errorf("%s, certificate %q", cfg.Listen, cfg.TLSCertFile)
			}
			if want := strings.TrimSuffix(cfg.Listen, "5000") + "5003"; cfg.S3Listen != want {
				t.Errorf("s3_listen is %q, want %q", cfg.S3Listen, want)
			}
			layout := clusterLayout(&cfg)
			if err := layout.Complete(); err != nil {
				t.Error(err)
			}
		})
	}
}

// environOf is the environment of the agent's container, as the kubelet makes
// it.
func environOf(t *testing.T, overlay string, fields map[string]string) (environ []string) {
	t.Helper()
	text, err := kustomize.Render(kustomize.Options{Overlay: overlay})
	if err != nil {
		t.Fatal(err)
	}
	type variable struct {
		Name, Value string
		ValueFrom   struct {
			FieldRef struct {
				FieldPath string `yaml:"fieldPath"`
			} `yaml:"fieldRef"`
		} `yaml:"valueFrom"`
	}
	for _, document := range strings.Split(string(text), "\n---\n") {
		var set struct {
			Kind string
			Spec struct {
				Template struct {
					Spec struct{ Containers []struct{ Env []variable } }
				}
			}
		}
		if err := yaml.Unmarshal([]byte(document), &set); err != nil || set.Kind != "DaemonSet" {
			continue
		}
		known := map[string]string{}
		for _, v := range set.Spec.Template.Spec.Containers[0].Env {
			value := v.Value
			if path := v.ValueFrom.FieldRef.FieldPath; path != "" {
				value = fields[path]
			}
			for name, is := range known { // only earlier variables are expanded
				value = strings.ReplaceAll(value, "$("+name+")", is)
			}
			known[v.Name] = value
			environ = append(environ, v.Name+"="+value)
		}
	}
	if len(environ) == 0 {
		t.Fatal("there is no DaemonSet")
	}
	return environ
}

func TestSharedSecretSurvivesAPIServerOutage(t *testing.T) {
	dir, err := datadir.Open(t.TempDir())
	agenttest.Must(t, err)
	defer dir.Close(false)

	a := &agent{cfg: config.Config{SecretFile: dir.Join(datadir.SecretFile)}, dir: dir, log: slog.New(slog.DiscardHandler)}
	unavailable := func(context.Context, string) (string, error) { return "", wire.ErrUnavailable }
	deleted := func(_ context.Context, proposed string) (string, error) { return proposed, nil }
	holds := func(text string) func(context.Context, string) (string, error) {
		return func(context.Context, string) (string, error) { return text, nil }
	}

	for i, step := range []struct {
		ask     func(context.Context, string) (string, error)
		want    string
		wantErr error
	}{
		{unavailable, "", wire.ErrUnavailable},
		{holds("short"), "", wire.ErrInvalidArgument},
		{holds("the first secret of all"), "the first secret of all", nil},
		{holds("the second secret of all"), "the second secret of all", nil},
		{unavailable, "the second secret of all", nil},
		{deleted, "the second secret of all", nil},
	} {
		err := shareSecret(t.Context(), a, step.ask)
		if got, _ := os.ReadFile(a.cfg.SecretFile); string(got) != step.want || !errors.Is(err, step.wantErr) {
			t.Errorf("step %d: got %q and %v, want %q and %v", i, got, err, step.want, step.wantErr)
		}
	}
}

func TestSharedPasswordSurvivesAPIServerOutage(t *testing.T) {
	dir := t.TempDir()
	start := func(ask func(context.Context, string) (string, error)) (string, error) {
		d, err := datadir.Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		defer d.Close(false)
		a := &agent{cfg: config.Config{Driver: config.KubernetesDriver, DataDir: dir, PasswordFile: filepath.Join(dir, datadir.PasswordFile)}, dir: d, log: slog.New(slog.DiscardHandler)}
		if !a.sharesPassword() {
			t.Fatal("it is not shared")
		}
		err = sharePassword(t.Context(), a, ask)
		return a.password, err
	}
	unavailable := func(context.Context, string) (string, error) { return "", wire.Errorf(wire.CodeUnavailable, "away") }
	is := func(password string) func(context.Context, string) (string, error) {
		return func(context.Context, string) (string, error) { return password, nil }
	}
	if got, err := start(unavailable); !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("the first start without the API server: %q, %v", got, err)
	}
	if got, err := start(is("has spaces in it")); !errors.Is(err, wire.ErrInvalidArgument) {
		t.Errorf("what Redis cannot hold: %q, %v", got, err)
	}
	for _, password := range []string{"first", "second"} {
		if got, err := start(is(password + "\n")); err != nil || got != password {
			t.Errorf("%q, %v", got, err)
		}
		if got, err := start(unavailable); err != nil || got != password {
			t.Errorf("without the API server: %q, %v", got, err)
		}
	}
	available := func(_ context.Context, kept string) (string, error) { return kept, nil }
	if got, err := start(available); err != nil || got != "second" {
		t.Errorf("a Secret that is gone is made of %q, %v", got, err)
	}
}
