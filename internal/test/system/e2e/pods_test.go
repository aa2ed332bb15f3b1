//go:build e2e

package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"sync"
	"testing"
	"time"
)

// adminClient talks to the lab's API server. Checks that poll pods use it, because starting kubectl
// each time would take much of a core.
var adminClient = sync.OnceValues(func() (*http.Client, error) {
	pki := os.Getenv("KUBELAB_RUN") + "/pki/"
	admin, err1 := tls.LoadX509KeyPair(pki+"admin.crt", pki+"admin.key")
	authority, err2 := os.ReadFile(pki + "ca.crt")
	config := &tls.Config{Certificates: []tls.Certificate{admin}, RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(authority)
	return &http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: config}}, errors.Join(err1, err2)
})

// podInfo holds the fields of a pod that the tests read.
type podInfo struct {
	Metadata struct{ Name, UID, DeletionTimestamp string }
	Spec     struct{ NodeName string }
	Status   struct{ PodIP string }
}

// listPods returns a namespace's pods that match both selectors.
func listPods(in, labels, fields string) ([]podInfo, error) {
	client, err := adminClient()
	if err != nil {
		return nil, err
	}
	query := url.Values{"labelSelector": {labels}, "fieldSelector": {fields}}
	resp, err := client.Get("https://" + os.Getenv("KUBELAB_HOST_IP") + ":6443/api/v1/namespaces/" + in + "/pods?" + query.Encode())
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("list pods with %v: %s", query, resp.Status)
	}
	var list struct{ Items []podInfo }
	err = json.NewDecoder(resp.Body).Decode(&list)
	return list.Items, err
}

// findPod returns the first of them, or an error if there is none.
func findPod(in, labels, fields string) (podInfo, error) {
	pods, err := listPods(in, labels, fields)
	if err == nil && len(pods) == 0 {
		err = fmt.Errorf("no pod in %s has the labels %q and the fields %q", in, labels, fields)
	}
	if err != nil {
		return podInfo{}, err
	}
	return pods[0], nil
}

// podsOf returns a cluster's pods.
func podsOf(t *testing.T, cluster string) []podInfo {
	t.Helper()
	pods, err := listPods(namespace, "release="+cluster, "")
	if err != nil {
		t.Fatal(err)
	}
	return pods
}

func podUIDs(t *testing.T, cluster string) map[string]bool {
	t.Helper()
	uids := map[string]bool{}
	for _, pod := range podsOf(t, cluster) {
		uids[pod.Metadata.UID] = true
	}
	return uids
}

// nodeOf is the node that a pod is on.
func nodeOf(t *testing.T, name string) string {
	t.Helper()
	pod, err := findPod(namespace, "", "metadata.name="+name)
	if err != nil {
		t.Fatal(err)
	}
	return pod.Spec.NodeName
}

// checkRemoved returns an error while a cluster has objects. It looks for pods first, which go last and are cheap to list.
func checkRemoved(t *testing.T, cluster string) error {
	t.Helper()
	if pods := podsOf(t, cluster); len(pods) > 0 {
		return fmt.Errorf("the pod %s is left", pods[0].Metadata.Name)
	}
	if all := remainingObjects(t, cluster); all != "" {
		return errors.New(all)
	}
	return nil
}
