package storage

import (
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

// Objects leave storage_min_free, status reports the size, the full disk and failing backups,
// and deleting objects makes room although the files keep their size.
func TestStorageKeepsFreeSpaceAndReportsFullDisk(t *testing.T) {
	t.Parallel()
	p := agenttest.New(t)
	p.LimitDisk("320m")
	const minFree = 64 << 20
	s3 := s3test.Start(t) // without the bucket
	config := agenttest.File(t, fmt.Sprintf("backup_targets:\n- {name: s3, endpoint: '%s', bucket: nowhere, access_key_file: %s, secret_key_file: %s, insecure: true}\n",
		s3.Endpoint, s3.AccessKeyFile, s3.SecretKeyFile))
	p.Env = []string{"FRAMEDB_CONFIG=" + config, fmt.Sprint("FRAMEDB_STORAGE_MIN_FREE=", minFree)}
	p.StartReady()
	p.Change(http.MethodPost, "/v1/storage", `{"framedb_id": "disk", "node_tag": "node-1", "storage_size": "40Mi", "password": "own"}`)
	server := p.AwaitDatabase("disk", "own")
	awaitStatus := func(want int, words ...string) {
		t.Helper()
		testkit.Eventually(t, func() error {
			out, code := p.RunStatus("--check", "--addr", "http://"+p.Addr()) // the socket is on the agent's own mount
			if code != want {
				return fmt.Errorf("exit code %d, want %d:\n%s", code, want, out)
			}
			return agenttest.ContainsAll(out, words...)
		})
	}
	const path = "/v1/framedbs/disk/objects/"
	large, stored := strings.Repeat("x", 10<<20), 0
	for ; ; stored++ {
		if status, text := putText(p, fmt.Sprint(path, stored), large); status != http.StatusCreated {
			if stored < 5 || status != http.StatusInsufficientStorage && status != http.StatusServiceUnavailable {
				t.Fatalf("put %d: %s", stored, text) // an early refusal can also break the connection
			}
			break
		}
	}
	free, _ := strconv.ParseFloat(regexp.MustCompile(`\nframedb_disk_free_bytes (\S+)`).FindStringSubmatch(p.Metrics())[1], 64)
	if free < minFree/2 {
		t.Errorf("%.0f bytes are free after %d objects", free, stored)
	}
	awaitStatus(6, "persistent instance disk uses", "of its size of 40Mi", "--size")

	agenttest.WithObjects(t, server, func(store *objects.Store) {
		for i := range stored {
			if err := store.Delete(t.Context(), objects.Key(fmt.Sprint(i)), objects.Condition{}); err != nil {
				t.Fatal(err)
			}
		}
	})
	for _, body := range []string{large, "small"} {
		testkit.Eventually(t, func() error {
			if status, text := putText(p, fmt.Sprint(path, len(body)), body); status != http.StatusCreated {
				return fmt.Errorf("a put of %d bytes: %s", len(body), text)
			}
			return nil
		})
	}
	awaitStatus(0)

	p.Change(http.MethodPatch, "/v1/storage/disk", `{"backup": {"schedule": "@daily", "target": "s3"}}`)
	awaitStatus(6, "the scheduled backups of persistent instance disk", "nowhere")
	if err := agenttest.ContainsAll(p.Metrics(), "\nframedb_storage_backups_failing 1\n"); err != nil {
		t.Error(err)
	}
}
