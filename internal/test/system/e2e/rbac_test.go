//go:build e2e

package e2e

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// account is the agents' user at the API server.
const account = "system:serviceaccount:" + namespace + ":framedb"

// auditLine is one line of the API server's audit log.
type auditLine struct {
	AuditID     string // one for all stages of a request
	Stage, Verb string
	User        struct{ Username string }
	SourceIPs   []string `json:"sourceIPs"`
	ObjectRef   *struct{ Resource, Namespace, Name, APIGroup, Subresource string }
	Response    struct{ Code int } `json:"responseStatus"`
	Annotations map[string]string
	At          time.Time `json:"requestReceivedTimestamp"`
}

// agentAuditLines reads the audit log.
func agentAuditLines() ([]auditLine, error) {
	f, err := os.Open(os.Getenv("E2E_AUDIT_LOG"))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var all []auditLine
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var a auditLine
		if err := json.Unmarshal(lines.Bytes(), &a); err != nil {
			return nil, err
		}
		if a.User.Username == account {
			all = append(all, a)
		}
	}
	return all, lines.Err()
}

// right is a verb on a kind of object, such as "framedb: patch pods".
type right string

func rightOf(namespace, verb, group, resource string) right {
	if group != "" {
		resource += "." + group
	}
	if namespace == "" {
		namespace = "no namespace"
	}
	return right(fmt.Sprintf("%s: %s %s", namespace, verb, resource))
}

// rights returns the permissions that a request needed. Applying a new object also needs
// create.
func (a *auditLine) rights() []right {
	if a.ObjectRef == nil || strings.Contains(a.Annotations["authorization.k8s.io/reason"], `"system:`) {
		return nil // what everybody may
	}
	o := a.ObjectRef
	resource := o.Resource
	if o.Subresource != "" {
		resource += "/" + o.Subresource
	}
	all := []right{rightOf(o.Namespace, a.Verb, o.APIGroup, resource)}
	if a.Verb == "patch" && a.Response.Code == 201 {
		all = append(all, rightOf(o.Namespace, "create", o.APIGroup, resource))
	}
	return all
}

// refused reports whether the request was denied, including a patch that lacked create.
func (a *auditLine) refused() bool {
	return a.Response.Code == 403 || a.Annotations["authorization.k8s.io/decision"] == "forbid"
}

// granted are the rights that the account has by roles of ours, in a cluster.
func granted() (map[right]bool, error) {
	out, err := kubectl("get", "rolebindings,clusterrolebindings", "-A", "-o", "json")
	if err != nil {
		return nil, err
	}
	var bindings struct {
		Items []struct {
			Metadata struct{ Namespace, Name string }
			RoleRef  struct{ Kind, Name string }
			Subjects []struct{ Kind, Namespace, Name string }
		}
	}
	if err := json.Unmarshal([]byte(out), &bindings); err != nil {
		return nil, err
	}
	all := map[right]bool{}
	for _, b := range bindings.Items {
		for _, s := range b.Subjects {
			if s.Kind == "ServiceAccount" && s.Namespace == namespace && s.Name == "framedb" {
				if err := grantedBy(all, b.RoleRef.Kind, b.RoleRef.Name, b.Metadata.Namespace); err != nil {
					return nil, err
				}
			}
		}
	}
	return all, nil
}

func grantedBy(all map[right]bool, kind, name, in string) error {
	args := []string{"get", strings.ToLower(kind), name, "-o", "json"}
	if kind == "Role" {
		args = append(args, "-n", in)
	}
	out, err := kubectl(args...)
	if err != nil {
		return err
	}
	var role struct {
		Rules []struct{ APIGroups, Resources, ResourceNames, Verbs []string }
	}
	if err := json.Unmarshal([]byte(out), &role); err != nil {
		return err
	}
	for _, rule := range role.Rules {
		for _, group := range rule.APIGroups {
			for _, resource := range rule.Resources {
				for _, verb := range rule.Verbs {
					all[rightOf(in, verb, group, resource)] = true
				}
			}
		}
	}
	return nil
}

// checkRights checks that the agents used only permissions that they were granted. It lists the
// granted and the used ones in dir, because only all labs together use every one: run.sh compares them.
func checkRights(dir string) error {
	log, err := agentAuditLines()
	if err != nil {
		return err
	}
	have, err := granted()
	if err != nil {
		return err
	}
	used, excess := map[right]bool{}, map[right]bool{}
	for i := range log {
		for _, r := range log[i].rights() {
			switch {
			case !have[r]:
				excess[r] = true
			case !log[i].refused(): // else it was when the roles were being deleted
				used[r] = true
			}
		}
	}
	if len(used) == 0 {
		return errors.New("the audit log has nothing of the agents")
	}
	if len(excess) > 0 {
		return fmt.Errorf("used and not granted:\n%s", linesOf(excess))
	}
	return errors.Join(os.WriteFile(dir+"/granted", linesOf(have), 0o644), os.WriteFile(dir+"/used", linesOf(used), 0o644))
}

func linesOf(rights map[right]bool) (text []byte) {
	for _, r := range slices.Sorted(maps.Keys(rights)) {
		text = fmt.Appendln(text, r)
	}
	return text
}

// TestLeftoverVolumesAreRemoved: those of an earlier StatefulSet, and those that TiDB
// Operator has left, go with a FrameDB; others stay.
func TestLeftoverVolumesAreRemoved(t *testing.T) {
	volume := func(in, name, labels string) {
		t.Helper()
		must(t, "-n", in, "apply", "-f", file(t, fmt.Sprintf(`apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: %s, namespace: %s, labels: {%s}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
`, name, in, labels)))
		t.Cleanup(func() {
			kubectl("-n", in, "delete", "persistentvolumeclaim", name, "--ignore-not-found", "--wait=false")
		})
	}
	gone := func(in, name string) {
		t.Helper()
		eventually(t, time.Minute, name+" is gone", func() error {
			out, err := kubectl("-n", in, "get", "persistentvolumeclaims", name, "--ignore-not-found", "-o", "name")
			if err == nil && out != "" {
				err = errors.New("it is there")
			}
			return err
		})
	}
	t.Run("of a cluster", func(t *testing.T) {
		const name = "cluster-volumes"
		volume(namespace, "somebodys", "app: redis, release: "+name+"-2")
		t.Run("made", func(t *testing.T) {
			newCluster(t, name, 2)
			volume(namespace, "redis-data-"+name+"-redis-node-7", "app: redis, release: "+name)
		})
		gone(namespace, "redis-data-"+name+"-redis-node-7")
		must(t, "-n", namespace, "get", "persistentvolumeclaim", "somebodys")
	})
	t.Run("of a persistent instance", func(t *testing.T) {
		const id = "left"
		must(t, "apply", "--server-side", "-f", crds)
		must(t, "wait", "--for=condition=Established", "crd", "--all", "--timeout=30s")
		mustAPI(t, "POST", "/v1/storage?wait=0s", `{"framedb_id": "left", "node_tag": "`+tag+`", "replicas": {"pd": 1, "tikv": 1, "tidb": 1}}`)
		waitForPhase(t, id, "creating", "TiDB Operator has not looked at its PDGroup yet")
		volume(storageNamespace, "data-left-tikv", "framedb/storage: "+id)
		volume(storageNamespace, "somebodys", "framedb/storage: another")
		mustAPI(t, "DELETE", "/v1/storage/"+id+"?wait=0s", "")
		gone(storageNamespace, "data-left-tikv")
		must(t, "-n", storageNamespace, "get", "persistentvolumeclaim", "somebodys")
	})
}

// file writes a temporary file and returns its path.
func file(t *testing.T, content string) string {
	t.Helper()
	f, err := os.CreateTemp(t.TempDir(), "*.yaml")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteString(content); err != nil {
		t.Fatal(err)
	}
	return f.Name()
}
