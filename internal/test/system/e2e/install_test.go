//go:build e2e

package e2e

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const manifests = "../../../../deploy/kustomize"

// ownOverlay writes a user's overlay that selects the lab's images.
func ownOverlay(t *testing.T, of string) string {
	t.Helper()
	dir := t.TempDir()
	if err := writeOverlay(dir, of); err != nil {
		t.Fatal(err)
	}
	return dir
}

// writeOverlay writes an overlay on top of of, which may end in +component. env holds
// NAME=value pairs for the agents. Their API is open, except with the component tokens.
func writeOverlay(dir, of string, env ...string) error {
	here, err := os.Getwd()
	if err != nil {
		return err
	}
	here, err = filepath.Rel(dir, here)
	if err != nil {
		return err
	}
	of, component, hasComponent := strings.Cut(of, "+")
	text := fmt.Sprintf(`
resources: [%s]
images: [{name: framedb, newName: localhost/framedb, newTag: e2e}]
`, filepath.Join(here, manifests, of))
	if hasComponent {
		text += fmt.Sprintf("components: [%s]\n", filepath.Join(here, manifests, "components", component))
	}
	if of != "overlays/example-app" && of != "overlays/removal" {
		text += `patches:
- target: {kind: DaemonSet}
  patch: |-
    - {op: replace, path: /spec/minReadySeconds, value: 5} # production has 15
`
		env = append(env, "FRAMEDB_REDIS_IMAGE=localhost/redis:debian", "FRAMEDB_EXPORTER_IMAGE=localhost/pause:1")
		// The nodes share the developer's disk, of which less than the default of 20 % may be free.
		env = append(env, "FRAMEDB_STORAGE_MIN_FREE=256MiB", "FRAMEDB_INGEST_SPOOL_MIN_FREE=256MiB")
		if component != "tokens" {
			env = append(env, openAPI)
		}
		for _, e := range env {
			name, value, _ := strings.Cut(e, "=")
			text += fmt.Sprintf("    - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: %s, value: %q}}\n", name, value)
		}
	}
	return os.WriteFile(filepath.Join(dir, "kustomization.yaml"), []byte(text), 0o600)
}

// TestDocumentedInstallAndRemovalWork follows docs/kubernetes.md from installation to removal. It removes
// the other tests' agents first and restores them afterwards.
func TestDocumentedInstallAndRemovalWork(t *testing.T) {
	must(t, "delete", "-f", "application.yaml", "--timeout=60s") // it has the nodes' directory open
	must(t, "delete", "-k", ownOverlay(t, "base"), "--timeout=120s")
	wipeNodes(t)
	t.Cleanup(func() {
		kubectl("delete", "namespace", namespace, "framedb-removal", "--ignore-not-found", "--timeout=90s")
		wipeNodes(t)
		if err := deployAgents(listing); err != nil {
			t.Error("the other tests' agents do not come back:", err)
		}
	})
	install(t)
	doctor(t)
	followLabel(t)
	rollingUpdate(t)
	production(t)
	remove(t)
	must(t, "label", "nodes", "--all", "framedb-")
	installChart(t)
}

func wipeNodes(t *testing.T) {
	t.Helper()
	dirs, err := filepath.Glob(os.Getenv("KUBELAB_RUN") + "/nodes/*/fs/var/lib/framedb")
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range dirs {
		if err := os.RemoveAll(d); err != nil {
			t.Error(err)
		}
	}
}

func install(t *testing.T) {
	t.Helper()
	overlay := ownOverlay(t, "base")
	sameAsRendered(t)
	start := time.Now()
	must(t, "apply", "-k", overlay)
	awaitAgents(t)
	t.Logf("applied → every agent answers: %v", time.Since(start).Round(100*time.Millisecond))
}

// awaitAgents waits until each agent knows all others and a leader.
func awaitAgents(t *testing.T) {
	t.Helper()
	awaitRollout(t)
	for _, ip := range nodeIPs() {
		eventually(t, time.Minute, "the agent of "+ip+" answers with three members", func() error {
			s, err := status(ip)
			if err == nil && (len(s.Members) != len(nodeIPs()) || s.Leader == "") {
				err = fmt.Errorf("%+v", s)
			}
			return err
		})
	}
}

func awaitRollout(t *testing.T) {
	t.Helper()
	if _, err := kubectl("-n", namespace, "rollout", "status", "daemonset/framedb-agent", "--timeout=120s"); err != nil {
		t.Fatalf("%v\n%s", err, state())
	}
}

// sameAsRendered: kubectl renders what the binary does, for each set.
func sameAsRendered(t *testing.T) {
	t.Helper()
	binary := os.Getenv("E2E_BINARY")
	for _, overlay := range []string{"base", "single", "production", "video", "example-app", "example-job", "example-follow", "removal"} {
		path := filepath.Join(manifests, "overlays", overlay)
		if overlay == "base" {
			path = filepath.Join(manifests, overlay)
		}
		theirs := must(t, "kustomize", path)
		ours, err := exec.Command(binary, "deploy", "render", "--overlay", overlay).Output()
		if err != nil || strings.TrimSpace(string(ours)) != theirs {
			t.Errorf("%s: framedb deploy render differs from kubectl kustomize: %v", overlay, err)
		}
	}
}

type agentStatus struct {
	Leader  string
	Members []struct {
		Name  string
		Alive bool
		Voter bool
		Tags  []string
	}
}

func status(ip string) (agentStatus, error) {
	return statusBy(&http.Client{Timeout: 5 * time.Second}, "http://"+ip)
}

func statusBy(client *http.Client, agent string) (s agentStatus, err error) {
	resp, err := client.Get(agent + ":5000/v1/status?brief=true")
	if err != nil {
		return s, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, b)
	}
	if err != nil {
		return s, err
	}
	return s, json.Unmarshal(b, &s)
}

// doctor checks that framedb doctor finds no problem on any node.
func doctor(t *testing.T) {
	t.Helper()
	pods := strings.Fields(must(t, "-n", namespace, "get", "pods", "-l", "app=framedb-agent", "-o", "name"))
	for _, pod := range pods {
		var out []byte
		eventually(t, time.Minute, "nothing is wrong", func() (err error) {
			out, err = exec.Command("kubectl", "-n", namespace, "exec", pod, "--", "framedb", "doctor", "--json").Output()
			if err != nil {
				err = fmt.Errorf("%w: %s", err, out)
			}
			return err
		})
		var findings []struct{ Check, Verdict, What string }
		if err := json.Unmarshal(out, &findings); err != nil || len(findings) < 10 {
			t.Fatalf("%v: %s", err, out)
		}
		for _, f := range findings {
			if f.Verdict != "ok" && f.Verdict != "notice" { // an open API is a notice
				t.Errorf("%s: %+v", pod, f)
			}
		}
	}
}

// followLabel: the label is the tag, whoever sets it.
func followLabel(t *testing.T) {
	t.Helper()
	tagged := func(want string) {
		t.Helper()
		eventually(t, time.Minute, "node2 carries "+want, func() error {
			s, err := status(nodeIPs()[0])
			for _, m := range s.Members {
				if m.Name == "node2" && strings.Join(m.Tags, ",") != want {
					err = fmt.Errorf("it carries %v", m.Tags)
				}
			}
			return err
		})
	}
	tagged(tag)
	must(t, "label", "node", "node2", "framedb=other", "--overwrite")
	tagged("other")
	call(t, "/nodes/unlabelFramedbNode", `{"nodeName": "node2"}`)
	if got := must(t, "get", "node", "node2", "-o", "jsonpath={.metadata.labels.framedb}"); got != "" {
		t.Errorf("unlabelled, node2 has the label %q", got)
	}
	tagged("")
	call(t, "/nodes/labelFramedbNode", `{"nodeName": "node2", "framedbName": "`+tag+`"}`)
	if got := must(t, "get", "node", "node2", "-o", "jsonpath={.metadata.labels.framedb}"); got != tag {
		t.Errorf("labelled, node2 has the label %q", got)
	}
	tagged(tag)
	var nodes []struct {
		Name   string
		Labels map[string]string
	}
	resp, err := http.Get("http://" + nodeIPs()[0] + ":5000/nodes/getNodes")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var envelope struct{ Result any }
	envelope.Result = &nodes
	if err := json.NewDecoder(resp.Body).Decode(&envelope); err != nil || len(nodes) != 3 || nodes[0].Labels["kubernetes.io/hostname"] == "" {
		t.Errorf("%v: %+v", err, nodes)
	}
}

// rollingUpdate: one agent is away at a time, and the others answer.
func rollingUpdate(t *testing.T) {
	t.Helper()
	start := time.Now()
	must(t, "-n", namespace, "rollout", "restart", "daemonset/framedb-agent")
	done := make(chan error, 1)
	go func() {
		_, err := kubectl("-n", namespace, "rollout", "status", "daemonset/framedb-agent", "--timeout=180s")
		done <- err
	}()
	worst := 0
	for {
		select {
		case err := <-done:
			if err != nil {
				t.Fatalf("%v\n%s", err, state())
			}
			t.Logf("rolling update in %v, at most %d agents away", time.Since(start).Round(time.Second), worst)
			if worst > 1 {
				t.Errorf("%d agents were away at once", worst)
			}
			return
		case <-time.After(500 * time.Millisecond):
			away := 0
			for _, ip := range nodeIPs() {
				if _, err := status(ip); err != nil {
					away++
				}
			}
			worst = max(worst, away)
		}
	}
}

// production enables TLS and a file of tokens in a running deployment, in the
// steps of docs/kubernetes.md.
func production(t *testing.T) {
	t.Helper()
	dir := t.TempDir()
	byTLS := makeCertificates(t, dir)
	token := rand.Text()
	for secret, args := range map[string][]string{
		"framedb-tls":    {"--from-file=" + dir + "/tls.crt", "--from-file=" + dir + "/tls.key", "--from-file=" + dir + "/ca.crt"},
		"framedb-tokens": {"--from-literal=tokens=e2e reader " + token},
	} {
		must(t, append([]string{"-n", namespace, "create", "secret", "generic", secret}, args...)...)
	}
	inProduction(t, byTLS, "overlays/production", "FRAMEDB_TLS_OPTIONAL=true")
	if _, err := status(nodeIPs()[0]); err != nil {
		t.Errorf("while TLS is optional an agent does not answer without: %v", err)
	}
	t.Run("redis-tls", func(t *testing.T) { redisTLS(t, byTLS, dir) })
	inProduction(t, &http.Client{Timeout: byTLS.Timeout, Transport: bearer{byTLS.Transport, token}}, "overlays/production+tokens")
	doctor(t)
	for _, ip := range nodeIPs() {
		if _, err := status(ip); err == nil {
			t.Errorf("the agent of %s answers without TLS", ip)
		}
		if _, err := statusBy(byTLS, "https://"+ip); err == nil || !strings.Contains(err.Error(), "401") {
			t.Errorf("the agent of %s asks for no token: %v", ip, err)
		}
	}
}

// inProduction applies an overlay, and waits until all agents answer.
func inProduction(t *testing.T, client *http.Client, of string, env ...string) {
	t.Helper()
	overlay := t.TempDir()
	if err := writeOverlay(overlay, of, env...); err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	updateOneAgent(t, overlay, "node1")
	eventually(t, 2*time.Minute, "the updated agent gossips with the others", func() error { return allGossip(client) })
	must(t, "apply", "-k", overlay)
	if _, err := kubectl("-n", namespace, "rollout", "status", "daemonset/framedb-agent", "--timeout=180s"); err != nil {
		t.Fatalf("%v\n%s", err, state())
	}
	for _, ip := range nodeIPs() {
		eventually(t, time.Minute, "the agent of "+ip+" answers over TLS with three members", checkAllAlive(client, ip))
	}
	t.Logf("%s with %v in %v", of, env, time.Since(start).Round(time.Second))
}

// updateOneAgent applies an overlay to one node only, as in the middle of a rollout.
func updateOneAgent(t *testing.T, overlay, node string) {
	t.Helper()
	paused := t.TempDir()
	path, err := filepath.Rel(paused, overlay)
	if err != nil {
		t.Fatal(err)
	}
	text := "resources: [" + path + `]
patches:
- target: {kind: DaemonSet}
  patch: '[{"op": "add", "path": "/spec/updateStrategy", "value": {"type": "OnDelete"}}]'
`
	if err := os.WriteFile(filepath.Join(paused, "kustomization.yaml"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	must(t, "apply", "-k", paused)
	generation := must(t, "-n", namespace, "get", "daemonset/framedb-agent", "-o", "jsonpath={.metadata.generation}")
	must(t, "-n", namespace, "wait", "daemonset/framedb-agent", "--for=jsonpath={.status.observedGeneration}="+generation, "--timeout=60s")
	must(t, "-n", namespace, "delete", "pods", "-l", "app=framedb-agent", "--field-selector", "spec.nodeName="+node, "--timeout=120s")
}

// allGossip checks that every agent hears all others by gossip. The status cannot
// show that, because it also counts an agent as alive if Raft reaches it.
func allGossip(client *http.Client) error {
	want := fmt.Sprintf("\nframedb_gossip_members_alive %d\n", len(nodeIPs()))
	for _, ip := range nodeIPs() {
		resp, err := client.Get("https://" + ip + ":5000/metrics")
		if err != nil {
			resp, err = client.Get("http://" + ip + ":5000/metrics") // not updated yet
		}
		if err != nil {
			return err
		}
		metrics, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || !strings.Contains(string(metrics), want) {
			return fmt.Errorf("the metrics of %s (%s, %v) lack %q", ip, resp.Status, err, want)
		}
	}
	return nil
}

func checkAllAlive(client *http.Client, ip string) func() error {
	return func() error {
		s, err := statusBy(client, "https://"+ip)
		for _, m := range s.Members {
			if err == nil && !m.Alive {
				err = fmt.Errorf("%s is not alive", m.Name)
			}
		}
		if err == nil && (len(s.Members) != len(nodeIPs()) || s.Leader == "") {
			err = fmt.Errorf("%+v", s)
		}
		return err
	}
}

// bearer sends a token with each request.
type bearer struct {
	http.RoundTripper
	token string
}

func (b bearer) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+b.token)
	return b.RoundTripper.RoundTrip(r)
}

// makeCertificates writes tls.crt, tls.key and ca.crt, and returns a client that trusts
// them.
func makeCertificates(t *testing.T, dir string) *http.Client {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(0, 1, 0),
		Subject:  pkix.Name{CommonName: "framedb-agent"},
		DNSNames: []string{"framedb-agent"}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign, IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key) // its own authority
	if err != nil {
		t.Fatal(err)
	}
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	for name, text := range map[string][]byte{
		"tls.crt": cert, "ca.crt": cert, "tls.key": pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: private}),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(cert)
	return &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: "framedb-agent"},
	}}
}

func remove(t *testing.T) {
	t.Helper()
	must(t, "delete", "-k", ownOverlay(t, "overlays/production"), "--timeout=120s")
	removal := ownOverlay(t, "overlays/removal")
	must(t, "apply", "-k", removal)
	must(t, "-n", "framedb-removal", "rollout", "status", "daemonset/framedb-removal", "--timeout=60s")
	must(t, "delete", "-k", removal, "--timeout=120s")
	eventually(t, time.Minute, "nothing is left", func() error {
		all := must(t, "get", "namespaces,clusterroles,clusterrolebindings,priorityclasses", "-o", "name")
		if strings.Contains(all, "framedb") {
			return errors.New(all)
		}
		left, err := filepath.Glob(os.Getenv("KUBELAB_RUN") + "/nodes/*/fs/var/lib/framedb")
		if err == nil && len(left) > 0 {
			err = fmt.Errorf("%v", left)
		}
		return err
	})
}
