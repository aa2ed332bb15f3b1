package storage

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// These tests run MariaDB. They do not cover TiDB.

// An external server keeps running when its instance is removed.
func TestExternalServerSurvivesInstanceRemoval(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t)
	p.Change(http.MethodPost, "/v1/storage", `{"framedb_id": "theirs", "node_tag": "node-1", "password": "of-theirs"}`)
	server := p.AwaitDatabase("theirs", "of-theirs")
	pids := p.PIDs("mariadb")

	p.Change(http.MethodPost, "/v1/storage?wait=0s", fmt.Sprintf(
		`{"framedb_id": "ours", "node_tag": "node-1", "password": "wrong", "external": {"address": %q, "database": "made-here"}}`, server.Address))
	testkit.Eventually(t, func() error {
		status, _ := p.Storage("ours")["status"].(map[string]any)
		if reason := fmt.Sprint(status["reason"]); !strings.Contains(reason, "refuses the password") {
			return errors.New(reason)
		}
		return nil
	})
	p.Change(http.MethodPatch, "/v1/storage/ours", `{"password": "of-theirs"}`)
	ours := p.AwaitDatabase("ours", "of-theirs")
	if ours.Address != server.Address {
		t.Errorf("it is at %s, not %s", ours.Address, server.Address)
	}
	ours.Database = "made-here"
	agenttest.PutObject(t, ours, "a")

	p.Change(http.MethodDelete, "/v1/storage/ours", "")
	testkit.Eventually(t, func() error {
		if row := p.Storage("ours"); row != nil {
			return fmt.Errorf("it is %v", row)
		}
		return nil
	})
	agenttest.ExpectObject(t, ours, "a")
	if now := p.PIDs("mariadb"); !slices.Equal(now, pids) {
		t.Errorf("processes were %v and are %v", pids, now)
	}
}

// The agent is killed during a create and during a remove. The deployed state eventually
// matches the store.
func TestStorageConvergesAfterAgentKill(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t)
	for _, after := range []time.Duration{0, 300 * time.Millisecond, time.Second, 2 * time.Second} {
		p.Change(http.MethodPost, "/v1/storage?wait=0s", `{"framedb_id": "disk-1", "node_tag": "node-1"}`)
		<-time.After(after)
		p.Kill()
		p.StartReady()
		server := p.AwaitDatabase("disk-1", p.Password())
		if pids := p.PIDs("mariadb"); len(pids) != 1 {
			t.Errorf("killed after %v: processes %v", after, pids)
		}
		agenttest.PutObject(t, server, "a")
		p.Change(http.MethodDelete, "/v1/storage/disk-1?wait=0s", "")
		<-time.After(after / 10)
		p.Kill()
		p.StartReady()
		p.AwaitStorageGone("disk-1")
	}
}

// A persistent instance on a full disk reports the problem and can be removed.
func TestPersistentInstanceReportsFullDiskAndIsRemovable(t *testing.T) {
	t.Parallel()
	p := agenttest.New(t)
	p.LimitDisk("48m") // an empty database needs 100 MB
	p.StartReady()
	p.Change(http.MethodPost, "/v1/storage?wait=0s", `{"framedb_id": "disk-1", "node_tag": "node-1"}`)
	testkit.Eventually(t, func() error {
		status, _ := p.Storage("disk-1")["status"].(map[string]any)
		if reason := fmt.Sprint(status["reason"]); status["phase"] != "creating" || !strings.Contains(reason, "no space is left") || !strings.Contains(reason, "free some there") {
			return fmt.Errorf("it is %v", status)
		}
		return nil
	})
	p.Change(http.MethodDelete, "/v1/storage/disk-1", "")
	p.AwaitStorageGone("disk-1")
}
