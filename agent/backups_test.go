package agent

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/objects/redisstore"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/backup"
	"github.com/framedb/framedb/internal/testkit/redistest"
	"github.com/framedb/framedb/internal/testkit/s3test"
)

// fixedMaster is a master that never changes.
type fixedMaster struct{ *redis.Client }

func (f fixedMaster) Redis(context.Context) (*redis.Client, error) { return f.Client, nil }

func targetAt(s3 *s3test.Server, endpoint string) backup.Target {
	return backup.Target{
		Name: "s3", Endpoint: endpoint, Bucket: "backups", Insecure: true, AccessKeyFile: s3.AccessKeyFile, SecretKeyFile: s3.SecretKeyFile,
	}
}

// Two agents that both believe they own an instance make only one backup per scheduled
// time, and apply the retention limit.
func TestScheduledBackupRunsOncePerInstant(t *testing.T) {
	t.Parallel()
	s3 := s3test.Start(t)
	s3.MakeBucket("backups")
	store := objects.New(redisstore.New(redisstore.Config{Master: fixedMaster{redistest.Start(t).Client()}}))
	if _, err := store.Put(t.Context(), "a", strings.NewReader("one"), objects.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 3, 1, 12, 0, 7, 0, time.UTC)
	var two [2]*backups
	for i := range two {
		b, err := newBackups([]backup.Target{targetAt(s3, s3.Endpoint)}, backup.Config{}, func(wire.FrameDBID) *objects.Store { return store })
		if err != nil {
			t.Fatal(err)
		}
		defer b.close()
		b.now = func() time.Time { return now }
		two[i] = b
	}
	plan := wire.BackupPlan{Schedule: "@every 1m", Target: "s3", Keep: 2}
	var last time.Time
	for i := range 3 {
		var work sync.WaitGroup
		for _, b := range two {
			if due, err := b.Due("disk", plan, last, now); !due || err != nil {
				t.Fatalf("instant %d: due %v, %v", i, due, err)
			}
			work.Go(func() {
				name, at, err := b.Run(t.Context(), "disk", plan)
				if want := fmt.Sprintf("planned.20260301t12%02d00z", i); name != want || at.IsZero() || err != nil {
					t.Errorf("instant %d: %s at %v, %v; want %s", i, name, at, err, want)
				}
			})
		}
		work.Wait()
		last = now
		for ; now.Sub(last) < time.Minute; now = now.Add(10 * time.Second) {
			due, err := two[1].Due("disk", plan, last, now)
			if want := now.Minute() > i; due != want || err != nil {
				t.Fatalf("at %v it is due: %v, %v", now, due, err)
			}
		}
	}
	all, err := two[0].repos["s3"].List(t.Context(), "disk")
	if err != nil || len(all) != 2 || all[0].Name != "planned.20260301t120100z" || all[1].Name != "planned.20260301t120200z" {
		t.Errorf("there are %+v, %v", all, err)
	}
	for field, bad := range map[string]wire.BackupPlan{"backup.target": {Schedule: "@daily", Target: "nowhere"}, "backup.schedule": {Schedule: "soon", Target: "s3"}} {
		if _, err := two[0].Due("disk", bad, last, now); wire.CodeOf(err) != wire.CodeInvalidArgument || wire.AsError(err).Field != field {
			t.Errorf("%+v: %v", bad, err)
		}
	}
}

// A scheduled backup leaves out a damaged object, and says so.
func TestScheduledBackupReportsDamage(t *testing.T) {
	t.Parallel()
	s3, rdb := s3test.Start(t), redistest.Start(t).Client()
	s3.MakeBucket("backups")
	store := objects.New(redisstore.New(redisstore.Config{Master: fixedMaster{rdb}}))
	rdb.MSet(t.Context(), "good", "x", "bad", "x")
	rdb.HSet(t.Context(), wire.ObjectPrefix+"bad", "size", "?")
	b, err := newBackups([]backup.Target{targetAt(s3, s3.Endpoint)}, backup.Config{}, func(wire.FrameDBID) *objects.Store { return store })
	if err != nil {
		t.Fatal(err)
	}
	defer b.close()
	name, _, err := b.Run(t.Context(), "disk", wire.BackupPlan{Schedule: "@daily", Target: "s3"})
	if name == "" || err == nil || !strings.Contains(err.Error(), "lacks 1 damaged object") {
		t.Errorf("backup %q, %v", name, err)
	}
}

// lastLine sends a long-running request, calls onLine for each response line, and returns
// the last line.
func (p *proc) lastLine(path, body string, onLine func(map[string]any)) (map[string]any, error) {
	p.t.Helper()
	res, err := p.http().Post("http://"+p.addr+path, "application/json", strings.NewReader(body))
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
	p := newProc(t)
	config := filepath.Join(p.dir, "agent.yaml")
	text := fmt.Sprintf("backup_targets:\n- {name: s3, endpoint: '%s', bucket: backups, access_key_file: %s, secret_key_file: %s, insecure: true}\n",
		proxy.Endpoint, s3.AccessKeyFile, s3.SecretKeyFile)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	p.env = []string{"FRAMEDB_CONFIG=" + config}
	p.startReady()
	p.change(http.MethodPost, "/v1/clusters", `{"name": "mem", "node_tag": "node-1", "replicas": 1, "quorum": 1}`)
	p.change(http.MethodPost, "/v1/storage", `{"framedb_id": "disk", "node_tag": "node-1"}`)
	server := p.diskReady("disk", p.password())
	for i := range 8 {
		path := fmt.Sprintf("/v1/framedbs/mem/objects/k%d", i)
		eventually(t, func() error {
			if status, answer := p.put(path, fmt.Sprintf("the bytes of k%d", i)); status > 299 {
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
	line, err := p.lastLine("/v1/framedbs/mem-redis-node-0/backups", create, func(line map[string]any) {
		if progress, _ := line["progress"].(map[string]any); progress["objects"] != 0.0 {
			p.kill()
		}
	})
	if err == nil && line["result"] != nil {
		t.Fatalf("it ended: %v", line)
	}
	p.kill()
	proxy.Fail(nil)
	p.startReady()
	eventually(t, func() error {
		line, err = p.lastLine("/v1/framedbs/mem/backups", create, nil)
		if result, _ := line["result"].(map[string]any); err != nil || result["objects"] != 8.0 || result["framedb_id"] != "mem" {
			return fmt.Errorf("%v, %v", line, err)
		}
		return nil
	})
	if result := line["result"].(map[string]any); result["sent"].(float64) >= result["bytes"].(float64) {
		t.Errorf("all was sent again: %v", result)
	}
	line, err = p.lastLine("/v1/framedbs/mem-redis-node-0/backups/first/restore", `{"target": "s3", "to": "disk"}`, nil)
	if result, _ := line["result"].(map[string]any); err != nil || result["objects"] != 8.0 {
		t.Errorf("restored %v, %v", line, err)
	}
	for i := range 8 {
		expectObject(t, server, objects.Key(fmt.Sprintf("k%d", i)))
	}

	p.change(http.MethodPatch, "/v1/storage/disk", `{"backup": {"schedule": "@daily", "target": "s3", "keep": 3}}`)
	p.awaitScheduledBackup(t, "disk")
	p.kill()
	p.startReady()
	p.awaitScheduledBackup(t, "disk")
}

// awaitScheduledBackup waits for a scheduled backup and checks that there is only one.
func (p *proc) awaitScheduledBackup(t *testing.T, id string) {
	t.Helper()
	eventually(t, func() error {
		status, _ := p.disk(id)["status"].(map[string]any)
		if status["phase"] != "ready" || !strings.HasPrefix(fmt.Sprint(status["last_backup"]), "planned.") || status["backup_reason"] != nil {
			return fmt.Errorf("it is %v", status)
		}
		return nil
	})
	res, err := p.http().Get("http://" + p.addr + "/v1/framedbs/" + id + "/backups?target=s3")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	var all []wire.Backup
	if err := json.NewDecoder(res.Body).Decode(&all); err != nil || len(all) != 1 || all[0].Objects != 8 || all[0].Instant.IsZero() {
		t.Errorf("there are %+v, %v", all, err)
	}
}

func (p *proc) put(path, body string) (int, string) {
	p.t.Helper()
	req, err := http.NewRequest(http.MethodPut, "http://"+p.addr+path, strings.NewReader(body))
	if err != nil {
		p.t.Fatal(err)
	}
	res, err := p.http().Do(req)
	if err != nil {
		return http.StatusServiceUnavailable, err.Error()
	}
	defer res.Body.Close()
	return res.StatusCode, res.Status
}
