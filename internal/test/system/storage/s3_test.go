package storage

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/certs"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/certstest"
)

const s3Token = "the-token-of-the-s3-test"

func s3AddressOf(p *agenttest.Agent) string { return net.JoinHostPort(p.Host, "5003") }

// s3Client returns a client of the agent's endpoint, once the agent knows the buckets.
func s3Client(p *agenttest.Agent, ca string, buckets []string) *minio.Core {
	p.T.Helper()
	authority, err := os.ReadFile(ca)
	if err != nil {
		p.T.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: certs.Name}}
	p.T.Cleanup(transport.CloseIdleConnections)
	core, err := minio.NewCore(s3AddressOf(p), &minio.Options{
		Creds: credentials.NewStaticV4("ada", s3Token, ""), Secure: true, Transport: transport, TrailingHeaders: true, MaxRetries: 1,
	})
	if err != nil {
		p.T.Fatal(err)
	}
	for _, bucket := range buckets {
		testkit.Until(p.T, "the agent serves "+bucket, func() error {
			_, err := core.Client.PutObject(p.T.Context(), bucket, "probe", strings.NewReader("x"), 1, minio.PutObjectOptions{})
			return err
		})
	}
	return core
}

// Three agents with TLS and tokens serve a persistent instance and a cluster of the first.
func TestS3IsServedByEveryAgent(t *testing.T) {
	t.Parallel()
	s, authority, buckets := agenttest.NewDeployment(t, 3), certstest.New(t), []string{"archive", "hot"}
	ca := authority.File(t.TempDir())
	s.Env = []string{"FRAMEDB_API_TOKENS_FILE=" + agenttest.File(t, "ada writer "+s3Token)}
	for i, p := range s.Agents {
		p.Env = append(agenttest.TLSEnv(authority.Agent(t.TempDir())), "FRAMEDB_S3_LISTEN="+s3AddressOf(p), fmt.Sprint("FRAMEDB_NODE_TAG=tag-", i))
	}
	s.StartReady()
	own, err := client.New(client.Config{Addrs: []string{s.Agents[0].SocketAddr()}, CAFile: ca})
	if err != nil {
		t.Fatal(err)
	}
	defer own.Close()
	if _, err := own.CreateStorage(t.Context(), wire.CreateStorage{ID: "archive", StorageSpec: wire.StorageSpec{NodeTag: "tag-0"}}, 2*time.Minute); err != nil {
		t.Fatal(err)
	}
	if _, err := own.CreateCluster(t.Context(), wire.CreateCluster{Name: "hot", ClusterSpec: wire.ClusterSpec{NodeTag: "tag-0", Replicas: 1, Quorum: 1}}, 2*time.Minute); err != nil {
		t.Fatal(err)
	}
	second, third := s3Client(s.Agents[1], ca, buckets), s3Client(s.Agents[2], ca, buckets)
	for _, bucket := range buckets {
		checkOneCreatorWins(t, bucket, second, third)
	}
	checkPlaintextIsRefused(t, s3AddressOf(s.Agents[1]))

	data := make([]byte, 6<<20)
	rand.Read(data)
	ids := map[string]string{}
	for _, bucket := range buckets {
		if ids[bucket], err = second.NewMultipartUpload(t.Context(), bucket, "video", minio.PutObjectOptions{}); err != nil {
			t.Fatal(err)
		}
		putPart(t, second, bucket, ids[bucket], 1, data[:5<<20])
	}
	s.Agents[1].Kill()
	for _, bucket := range buckets {
		putPart(t, third, bucket, ids[bucket], 2, data[5<<20:])
		completeListedParts(t, third, bucket, ids[bucket])
		store, err := own.Objects(t.Context(), wire.FrameDBID(bucket))
		if err != nil {
			t.Fatal(err)
		}
		if got, _, err := store.ReadAll(t.Context(), "video", 1<<30); err != nil || !bytes.Equal(got, data) {
			t.Errorf("%s: read %d other bytes: %v", bucket, len(got), err)
		}
	}
}

func putPart(t *testing.T, at *minio.Core, bucket, id string, number int, data []byte) {
	t.Helper()
	if _, err := at.PutObjectPart(t.Context(), bucket, "video", id, number, bytes.NewReader(data), int64(len(data)), minio.PutObjectPartOptions{}); err != nil {
		t.Fatal(err)
	}
}

func completeListedParts(t *testing.T, at *minio.Core, bucket, id string) {
	t.Helper()
	listed, err := at.ListObjectParts(t.Context(), bucket, "video", id, 0, 10)
	if err != nil {
		t.Fatal(err)
	}
	var parts []minio.CompletePart
	for _, p := range listed.ObjectParts {
		parts = append(parts, minio.CompletePart{PartNumber: p.PartNumber, ETag: p.ETag})
	}
	if _, err := at.CompleteMultipartUpload(t.Context(), bucket, "video", id, parts, minio.PutObjectOptions{}); err != nil {
		t.Fatal(err)
	}
}

// lateReader yields its content only after all readers of the group have been asked.
type lateReader struct {
	io.Reader
	arrive func()
}

func (r lateReader) Read(p []byte) (int, error) {
	r.arrive()
	return r.Reader.Read(p)
}

// checkOneCreatorWins puts one key with If-None-Match: * through several agents. All
// requests have begun before any sends its body.
func checkOneCreatorWins(t *testing.T, bucket string, agents ...*minio.Core) {
	t.Helper()
	outcomes := make([]error, 8)
	var begun, done sync.WaitGroup
	begun.Add(len(outcomes))
	for i := range outcomes {
		done.Go(func() {
			arrive := sync.OnceFunc(func() { begun.Done(); begun.Wait() })
			defer arrive()
			var opts minio.PutObjectOptions
			opts.SetMatchETagExcept("*")
			_, outcomes[i] = agents[i%len(agents)].PutObject(t.Context(), bucket, "lock", lateReader{strings.NewReader(fmt.Sprint(i)), arrive}, 1, "", "", opts)
		})
	}
	done.Wait()
	var winners string
	for i, err := range outcomes {
		if err == nil {
			winners += fmt.Sprint(i)
		} else if minio.ToErrorResponse(err).Code != "PreconditionFailed" {
			t.Error(err)
		}
	}
	body, _, _, err := agents[0].GetObject(t.Context(), bucket, "lock", minio.GetObjectOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()
	if got, err := io.ReadAll(body); err != nil || string(got) != winners {
		t.Errorf("%s: the winners are %q, and the object holds %q: %v", bucket, winners, got, err)
	}
}

func checkPlaintextIsRefused(t *testing.T, addr string) {
	t.Helper()
	res, err := http.Get("http://" + addr)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if text, _ := io.ReadAll(res.Body); res.StatusCode != http.StatusBadRequest || !bytes.Contains(text, []byte("<Message>this agent speaks TLS")) {
		t.Errorf("%s: %s", res.Status, text)
	}
}
