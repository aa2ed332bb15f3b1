package kubernetes

import (
	"context"
	"log/slog"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/certs"
	"github.com/framedb/framedb/internal/memory/redisdial"
	"github.com/framedb/framedb/internal/test/testkit/certstest"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// TLS changes only the mounted files, so that a switch or a renewal replaces no pod.
func TestTLSChangesOnlyMountedFiles(t *testing.T) {
	plain := design(t, nil).Objects()
	paths := map[string]bool{}
	for _, b := range []bundle{{pem: []byte("first"), served: true}, {pem: []byte("renewed"), served: true}, {pem: []byte("renewed")}} {
		o := design(t, func(d *Design) { d.Spec.TLS, d.bundle = b.served, b }).Objects()
		if !reflect.DeepEqual(o.Set.Spec.Template, plain.Set.Spec.Template) {
			t.Errorf("%+v changes the pod template", b)
		}
		if got := o.Secret.Data[strings.TrimPrefix(b.path(), confDir+"/")]; string(got) != string(b.pem) || paths[b.path()] {
			t.Errorf("%s holds %q, or was used before", b.path(), got)
		}
		paths[b.path()] = true
		for key, port := range map[string]string{redisConfKey: "6379", sentinelConfKey: "26379"} {
			conf := o.ConfigMap.Data[key]
			if uses := strings.Contains(conf, "\nport 0\ntls-port "+port+"\n") && strings.Contains(conf, b.path()); uses != b.served {
				t.Errorf("%s for %+v:\n%s", key, b, conf)
			}
		}
	}
}

// Real servers start from the files of a pod with TLS, and the driver and the probes reach them.
func TestProbesReachServersWithTLS(t *testing.T) {
	signer := certstest.New(t)
	own, err := certs.Open(signer.Agent(t.TempDir()), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	files := signer.Redis(t.TempDir())
	certificate, err := own.OpenRedis(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	m := startMemberWith(t, "alpha", proctest.Loopback(), peer, bundle{pem: certificate.Bundle(), served: true})
	authority := redisdial.NewAuthority(0, func(context.Context) (string, error) { return own.Authority(), nil })
	servers, s := realServers{}.withDialer(redisdial.Dialer{TLS: wire.TLSOn, Authority: authority}), spec(2)
	m.start("sh", filepath.Join(m.dir, startSentinelKey))
	m.observe("redis", servers.redis)
	m.observe("sentinel", servers.sentinel)
	if err := servers.assignRole(t.Context(), m.ip, peer, order{promotes: true}, &s); err != nil {
		t.Fatal(err)
	}
	m.eventually("the master is ready", m.isReady)
	for _, script := range []string{redisAlive, sentinelAlive} {
		script = strings.NewReplacer("redis-cli ", "redis-cli -h "+m.ip+" ", dataDir, filepath.Join(m.dir, "data")).Replace(script)
		if out, err := exec.Command("sh", "-c", script).CombinedOutput(); err != nil {
			t.Errorf("%s: %v, %s", script, err, out)
		}
	}
}
