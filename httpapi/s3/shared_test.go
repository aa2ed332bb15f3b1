package s3_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
	"github.com/framedb/framedb/raftstore/state"
)

// The tests of this file change the state of Redis, so each has a cluster of its own.

func startCluster(t *testing.T) (user, *redistest.Cluster) {
	cluster, e := redistest.StartCluster(t, 1), &endpoint{}
	tokens := openTokens(t)
	e.api = apitest.StartWith(t, func(cfg *httpapi.Config) { cfg.Tokens, e.store = tokens, cfg.Objects.Store })
	e.api.Cluster("mem", cluster)
	return e.user(t, "mem", "own"), cluster
}

// rest calls the REST API with the user's token, and returns the status and the body.
func (u user) rest(method, path string, body io.Reader, headers ...string) (int, []byte) {
	u.Helper()
	r, err := http.NewRequestWithContext(u.Context(), method, u.api.URL+path, body)
	check(u.T, err)
	r.Header.Set("Authorization", "Bearer "+secretOf(u.token))
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Set(name, value)
	}
	res, err := http.DefaultClient.Do(r)
	check(u.T, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	check(u.T, err)
	return res.StatusCode, text
}

const restObjects = "/v1/framedbs/mem/objects/"

func TestObjectTokenCannotChangeKeysOfSources(t *testing.T) {
	t.Parallel()
	u, cluster := startCluster(t)
	u.api.Propose(state.CreateMapping{Source: "gate", NodeTag: "node-1"})
	u.api.Propose(state.PutIngestion{Source: "gate", Spec: wire.IngestionSpec{Queue: &wire.IngestQueue{Kind: wire.QueueList, Cluster: "mem", Key: "inbox"}}})
	u.token = "nat"
	for _, key := range []string{"inbox", "inbox:bad", "inbox:takers", "inbox:taken:n1", "gate?0?0__1__8x8", "ref__gate?0?0__1", "framedb:decr"} {
		u.expect("200", "PUT", "a", "text")
		for _, bucket := range []string{"mem", "mem-redis-node-0"} {
			path, rest := "/"+bucket+"/"+url.PathEscape(key), "/v1/framedbs/"+bucket+"/objects/"+url.PathEscape(key)
			put, _ := u.rest("PUT", rest, strings.NewReader("x"))
			copied, _ := u.rest("PUT", rest, nil, wire.HeaderCopySource+": mem/own/a")
			deleted, _ := u.rest("DELETE", rest, nil)
			for i, status := range []int{
				put, copied, deleted, u.send("PUT", path, "x").StatusCode, u.send("PUT", path, "", "X-Amz-Copy-Source: mem/own/a").StatusCode,
				u.send("POST", path+"?uploads", "").StatusCode, u.send("DELETE", path, "").StatusCode,
			} {
				if status != http.StatusForbidden && (status != http.StatusBadRequest || key != "framedb:decr") {
					t.Errorf("request %d for %s got %d", i, path, status)
				}
			}
			if body := u.send("POST", "/"+bucket+"?delete", deleteList(key)).body; strings.Contains(body, "<Deleted>") {
				t.Error(body)
			}
		}
		if n := cluster.Master().Client().Exists(t.Context(), key).Val(); n != 0 {
			t.Errorf("%s was written", key)
		}
	}
	u.expect("200", "PUT", "/mem/inbox2", "another key")
}

func TestObjectTokenLeavesMemoryToSources(t *testing.T) {
	t.Parallel()
	u, cluster := startCluster(t)
	redis, data := cluster.Master().Client(), string(random(1<<10))
	check(t, redis.ConfigSet(t.Context(), "maxmemory", "32mb").Err())
	u.api.Propose(state.CreateMapping{Source: "gate", NodeTag: "node-1"})
	u.token = "nat"
	u.expect("200", "PUT", "a", data)
	up := u.begin("b")
	part := up.part(1, []byte(data))

	check(t, redis.SetRange(t.Context(), "filler", 22<<20, "x").Err()) // three quarters of the limit
	up.complete("InsufficientStorage", part)
	u.expect("InsufficientStorage", "PUT", "b", data)
	u.expect("InsufficientStorage", "PUT", "b", "", "X-Amz-Copy-Source: mem/own/a")
	u.expect("InsufficientStorage", "PUT", up.target()+"&partNumber=1", "", "X-Amz-Copy-Source: mem/own/a")
	known, _ := u.rest("PUT", restObjects+"b", strings.NewReader(data))
	copied, _ := u.rest("PUT", restObjects+"b", nil, wire.HeaderCopySource+": mem/own/a")
	if known != http.StatusInsufficientStorage || copied != known {
		t.Errorf("a put got %d, and a copy %d", known, copied)
	}
	if _, err := u.store("mem").Stat(t.Context(), "b"); !errors.Is(err, wire.ErrNotFound) {
		t.Errorf("a refused object: %v", err)
	}
	u.expect("204", "DELETE", "a", "")
	u.token = "ada"
	u.expect("200", "PUT", "b", data)
}

func TestFindingsNameTheUploadThatFillsACluster(t *testing.T) {
	t.Parallel()
	u, cluster := startCluster(t)
	up := u.begin("it's big")
	up.part(1, random(partSize))
	check(t, cluster.Master().Client().ConfigSet(t.Context(), "maxmemory", "6mb").Err())
	var list []wire.Finding
	_, body := u.rest("GET", "/v1/findings", nil)
	check(t, json.Unmarshal(body, &list))
	list = slices.DeleteFunc(list, func(f wire.Finding) bool { return f.Check != "memory" || f.Notice })
	want := `aws s3api abort-multipart-upload --bucket mem --key='own/it'\''s big' --upload-id ` + up.id
	if text := fmt.Sprint(list); len(list) != 2 || list[0].Command != want || list[1].Command != want || !strings.Contains(text, `"own/it's big" takes 5 MiB`) || strings.Contains(text, "consumers") {
		t.Errorf("%+v", list)
	}
	u.expect("204", "DELETE", up.target(), "")
	up.isGone()
}

func TestCompletionOutlastsItsClient(t *testing.T) {
	t.Parallel()
	u, cluster := startCluster(t)
	up, data, redis := u.begin("a"), random(partSize), cluster.Master().Client()
	var parts []minio.CompletePart
	for number := 1; number <= 2; number++ {
		part, err := u.minio.PutObjectPart(t.Context(), "mem", "own/a", up.id, number, bytes.NewReader(data), partSize, minio.PutObjectPartOptions{})
		check(t, err)
		parts = append(parts, minio.CompletePart{PartNumber: number, ETag: part.ETag})
	}
	complete := func(ctx context.Context) error {
		_, err := u.minio.CompleteMultipartUpload(ctx, "mem", "own/a", up.id, parts, minio.PutObjectOptions{})
		return err
	}
	check(t, redis.Do(t.Context(), "CLIENT", "PAUSE", "600000", "WRITE").Err())
	impatient, giveUp := context.WithCancel(t.Context())
	first := make(chan error)
	go func() { first <- complete(impatient) }()
	testkit.Until(t, "the completion waits for Redis", testkit.Holds(func() bool {
		return !strings.Contains(redis.Info(t.Context(), "clients").Val(), "blocked_clients:0")
	}))
	giveUp()
	<-first
	check(t, redis.Do(t.Context(), "CLIENT", "UNPAUSE").Err())
	testkit.Until(t, "the object exists", func() error {
		_, err := u.store("mem").Stat(t.Context(), objects.Key("own/a"))
		return err
	})
	check(t, complete(t.Context()))
	u.expectObject("a", append(data, data...))
	up.isGone()
}
