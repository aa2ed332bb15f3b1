package storage

import (
	"bytes"
	"errors"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

func TestObjectWritersAgree(t *testing.T) {
	t.Parallel()
	s3Address := net.JoinHostPort(proctest.Loopback(), "5003")
	p, ctx := agenttest.NewPipeline(t, "FRAMEDB_S3_LISTEN="+s3Address), t.Context()
	hot := wire.CreateCluster{Name: "hot", ClusterSpec: wire.ClusterSpec{NodeTag: "node-1", Replicas: 1, Quorum: 1}} // "c1" is too short for a bucket
	if _, err := p.DB.Client().CreateCluster(ctx, hot, testkit.PollTimeout); err != nil {
		t.Fatal(err)
	}
	store, err := p.DB.Client().Objects(ctx, "hot")
	if err != nil {
		t.Fatal(err)
	}
	s3, err := minio.New(s3Address, &minio.Options{Creds: credentials.NewStaticV4("any", "any", ""), Transport: &http.Transport{DisableKeepAlives: true}})
	if err != nil {
		t.Fatal(err)
	}
	data := bytes.Repeat([]byte("\x00\r\n\xff pixels"), 30_000)
	file, user := filepath.Join(t.TempDir(), "shot.png"), map[string]string{"camera": "gate 7"}
	agenttest.Must(t, os.WriteFile(file, data, 0o600))
	// Writers that open the file take the content type from its name. The others are told it.
	writers := map[string]func(key string) error{
		"command": func(key string) error {
			if out, code := p.Execute(ctx, "object", "put", "hot/"+key, file, "--meta", "camera=gate 7"); code != 0 {
				return errors.New(out)
			}
			return nil
		},
		"REST": func(key string) error {
			_, _, err := p.Request(http.MethodPut, "/v1/framedbs/hot/objects/"+key, http.Header{"Content-Type": {"image/png"}, "X-Framedb-Meta-Camera": {"gate 7"}}, bytes.NewReader(data))
			return err
		},
		"S3": func(key string) error {
			_, err := s3.FPutObject(ctx, "hot", key, file, minio.PutObjectOptions{UserMetadata: user})
			return err
		},
		"Go": func(key string) error {
			_, err := store.Put(ctx, objects.Key(key), bytes.NewReader(data), objects.PutOptions{ContentType: "image/png", User: user})
			return err
		},
		"Python": func(key string) error {
			_, err := agenttest.Output(p.Python(ctx, `db.objects("hot").put(args[0], pathlib.Path(args[1]), meta={"camera": "gate 7"})`, key, file))
			return err
		},
	}
	for name, write := range writers {
		if err := write("by/" + name); err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		got, info, err := store.ReadAll(ctx, objects.Key("by/"+name), 1<<20)
		maps.DeleteFunc(info.User, func(name, _ string) bool { return strings.HasPrefix(name, "framedb-s3-") }) // digests for S3's clients
		if err != nil || !bytes.Equal(got, data) || info.Sum != objects.SumOf(data) || info.ContentType != "image/png" || !maps.Equal(info.User, user) || !info.Expires.IsZero() {
			t.Errorf("%s has stored %+v, %v", name, info, err)
		}
	}
}
