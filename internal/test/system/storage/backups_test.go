package storage

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

// lastLine sends a long-running request, calls onLine for each response line, and returns
// the last line.
func lastLine(p *agenttest.Agent, path, body string, onLine func(map[string]any)) (map[string]any, error) {
	p.T.Helper()
	res, err := p.HTTP().Post("http://"+p.Addr()+path, "application/json", strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	var line map[string]any
	lines := bufio.NewScanner(res.Body)
	for lines.Scan() {
		line = nil
		if err := json.Unmarshal(lines.Bytes(), &line); err != nil {
			return nil, err
		}
		if onLine != nil {
			onLine(line)
		}
	}
	return line, lines.Err()
}

// A backup that is interrupted by killing the agent can be completed and restored into
// another instance. A scheduled backup runs exactly once.
func TestBackupSurvivesAgentKill(t *testing.T) {
	t.Parallel()
	s3 := s3test.Start(t)
	s3.MakeBucket("backups")
	proxy := s3.Proxy()
	p := agenttest.New(t)
	config := filepath.Join(p.Dir, "agent.yaml")
	text := fmt.Sprintf("backup_targets:\n- {name: s3, endpoint: '%s', bucket: backups, access_key_file: %s, secret_key_file: %s, insecure: true}\n",
		proxy.Endpoint, s3.AccessKeyFile, s3.SecretKeyFile)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	p.Env = []string{"FRAMEDB_CONFIG=" + config}
	p.StartReady()
	p.Change(http.MethodPost, "/v1/clusters", `{"name": "mem", "node_tag": "node-1", "replicas": 1, "quorum": 1}`)
	p.Change(http.MethodPost, "/v1/storage", `{"framedb_id": "disk", "node_tag": "node-1"}`)
	server := p.AwaitDatabase("disk", p.Password())
	for i := range 8 {
		path := fmt.Sprintf("/v1/framedbs/mem/objects/k%d", i)
		testkit.Eventually(t, func() error {
			if status, answer := putText(p, path, fmt.Sprintf("the bytes of k%d", i)); status > 299 {
				return fmt.Errorf("%d %s", status, answer)
			}
			return nil
		})
	}

	left := make(chan struct{}, 3)
	for range cap(left) {
		left <- struct{}{}
	}
	proxy.Fail(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodPut || !strings.Contains(r.URL.Path, "/data/") {
			return false
		}
		select {
		case <-left:
			return false
		default:
			io.Copy(io.Discard, r.Body) // the server notices a disconnect only after reading the body
			<-r.Context().Done()
			return true
		}
	})
	const create = `{"target": "s3", "name": "first"}`
	line, err := lastLine(p, "/v1/framedbs/mem-redis-node-0/backups", create, func(line map[string]any) {
		if progress, _ := line["progress"].(map[string]any); progress["objects"] != 0.0 {
			p.Kill()
		}
	})
	if err == nil && line["result"] != nil {
		t.Fatalf("it ended: %v", line)
	}
	p.Kill()
	proxy.Fail(nil)
	p.StartReady()
	testkit.Eventually(t, func() error {
		line, err = lastLine(p, "/v1/framedbs/mem/backups", create, nil)
		if result, _ := line["result"].(map[string]any); err != nil || result["objects"] != 8.0 || result["framedb_id"] != "mem" {
			return fmt.Errorf("%v, %v", line, err)
		}
		return nil
	})
	if result := line["result"].(map[string]any); result["sent"].(float64) >= result["bytes"].(float64) {
		t.Errorf("all was sent again: %v", result)
	}
	line, err = lastLine(p, "/v1/framedbs/mem-redis-node-0/backups/first/restore", `{"target": "s3", "to": "disk"}`, nil)
	if result, _ := line["result"].(map[string]any); err != nil || result["objects"] != 8.0 {
		t.Errorf("restored %v, %v", line, err)
	}
	for i := range 8 {
		agenttest.ExpectObject(t, server, objects.Key(fmt.Sprintf("k%d", i)))
	}

	p.Change(http.MethodPatch, "/v1/storage/disk", `{"backup": {"schedule": "@daily", "target": "s3", "keep": 3}}`)
	awaitScheduledBackup(t, p, "disk")
	p.Kill()
	p.StartReady()
	awaitScheduledBackup(t, p, "disk")
}

// awaitScheduledBackup waits for a scheduled backup and checks that there is only one.
func awaitScheduledBackup(t *testing.T, p *agenttest.Agent, id string) {
	t.Helper()
	testkit.Eventually(t, func() error {
		status, _ := p.Storage(id)["status"].(map[string]any)
		if status["phase"] != "ready" || !strings.HasPrefix(fmt.Sprint(status["last_backup"]), "planned.") || status["backup_reason"] != nil {
			return fmt.Errorf("it is %v", status)
		}
		return nil
	})
	res, err := p.HTTP().Get("http://" + p.Addr() + "/v1/framedbs/" + id + "/backups?target=s3")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	var all []wire.Backup
	if err := json.NewDecoder(res.Body).Decode(&all); err != nil || len(all) != 1 || all[0].Objects != 8 || all[0].Instant.IsZero() {
		t.Errorf("there are %+v, %v", all, err)
	}
}

func putText(p *agenttest.Agent, path, body string) (int, string) {
	p.T.Helper()
	req, err := http.NewRequest(http.MethodPut, "http://"+p.Addr()+path, strings.NewReader(body))
	if err != nil {
		p.T.Fatal(err)
	}
	res, err := p.HTTP().Do(req)
	if err != nil {
		return http.StatusServiceUnavailable, err.Error()
	}
	defer res.Body.Close()
	return res.StatusCode, res.Status
}
