package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

const (
	// mcAlias is MinIO's name in the paths of mc.
	mcAlias = "peer"
	// The route put-many takes a stream of this type, with at most this many objects.
	putManyType, putManyObjects = "application/vnd.framedb.objects", 1000
)

// folderSystem is a bucket or MinIO, with the clients of the group folders.
type folderSystem struct {
	*s3System
	engine wire.Engine    // selects the goals; empty for MinIO and in a fleet
	store  *objects.Store // nil for MinIO

	python      *storeProgram // nil until a row needs fsspec
	conn        *httpConn     // to the S3 address, during a turn of puts
	commands    time.Duration // the CPU time of the commands that have ended
	lastCommand *os.ProcessState
	isAged      bool
}

func (s *folderSystem) isPeer() bool { return s.agent == nil }

func (b *bench) startFolderBucket(engine wire.Engine) *folderSystem {
	name, env := "MariaDB", []string{withMariaDB}
	if engine == wire.EngineSQLite {
		name, env = "SQLite", []string{withoutMariaDB}
	}

	a, addr := b.startS3Agent(env...)
	b.createBucketOn(a, s3Bucket, engine)

	s := b.newS3System(name, addr, s3Bucket, a.dir, append(a.serverPIDs("mariadbd"), a.Pid)...)
	s.agent = a
	return &folderSystem{s3System: s, engine: engine, store: must(a.api.Objects(b.ctx, s3Bucket))}
}

// createBucketOn fails unless the bucket gets the engine.
func (b *bench) createBucketOn(a *agent, id wire.FrameDBID, engine wire.Engine) {
	spec := wire.StorageSpec{NodeTag: benchTag, Bodies: &wire.Bodies{}}
	if engine == wire.EngineMariaDB {
		spec.Parameters.TiDB = json.RawMessage(`{"autocommit": 1}`) // this is the default, but any parameter rules out SQLite
	}

	status := must(a.api.CreateStorage(b.ctx, wire.CreateStorage{ID: id, StorageSpec: spec}, timeout)).Status
	if status.Engine != engine {
		check(fmt.Errorf("bucket %s is %s with the engine %q, and not with %s: %s", id, status.Phase, status.Engine, engine, status.Reason))
	}
}

func (s *folderSystem) want(want, got int) {
	if got != want {
		check(fmt.Errorf("%s: got %d entries, want %d", s.name, got, want))
	}
}

// measure counts this process, Python and the commands as the client.
func (s *folderSystem) measure(call func()) callCost {
	clientTime := func() time.Duration {
		if s.python != nil {
			return s.commands + cpuTime(os.Getpid(), s.python.pid)
		}
		return s.commands + cpuTime(os.Getpid())
	}

	servers, client, start := cpuTime(s.pids...), clientTime(), time.Now()
	call()
	return callCost{elapsed: time.Since(start), client: clientTime() - client, servers: cpuTime(s.pids...) - servers, transfers: 1}
}

// fillFolder stores objects of one size in the system's fastest way.
func (s *folderSystem) fillFolder(keys []string, size int) {
	data := newData(size)
	if s.isPeer() {
		check(objectLoad{Objects: len(keys), Clients: manyClients}.each(func(_, i int) error { return s.put(keys[i], data) }))
		return
	}

	conn := must(dialHTTP("unix", s.agent.socket))
	defer conn.Close()

	for some := range slices.Chunk(keys, putManyObjects) {
		var stream bytes.Buffer
		for _, key := range some {
			check(json.NewEncoder(&stream).Encode(map[string]any{"key": key, "size": size}))
			stream.Write(data)
		}

		const head = "POST /v1/framedbs/%s/put-many HTTP/1.1\r\nHost: localhost\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n"
		check(conn.do(fmt.Appendf(nil, head, s.bucket, putManyType, stream.Len()), stream.Bytes()))
	}
}

// ageOnce lets a bucket create the folders of its records.
func (s *folderSystem) ageOnce() {
	if !s.isAged && !s.isPeer() {
		s.createRecordFolders(s.putWay(s.putInGo))
	}
	s.isAged = true
}

// putWay has no gets.
func (s *folderSystem) putWay(put func(key string, data []byte) error) *objectWay {
	return objectCalls{put: put, delete: s.deleteOne}.way(s.name, s.pids)
}

func (s *folderSystem) putInGo(key string, data []byte) error {
	if s.isPeer() {
		return s.putOverHTTP(key, data)
	}
	return errOf(s.store.Put(s.ctx, objects.Key(key), bytes.NewReader(data), objects.PutOptions{Size: new(int64(len(data)))}))
}

// putOverHTTP signs a request of S3, and writes it to a TCP connection. It neither copies nor hashes the bytes.
func (s *folderSystem) putOverHTTP(key string, data []byte) error {
	target := s.client.EndpointURL()
	target.Path = "/" + s.bucket + "/" + key
	target.RawPath = s3utils.EncodePath(target.Path)

	unsigned := http.Request{Method: http.MethodPut, URL: target, Header: http.Header{"X-Amz-Content-Sha256": {"UNSIGNED-PAYLOAD"}}}
	head := bytes.NewBuffer(fmt.Appendf(nil, "PUT %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n", target.RawPath, target.Host, len(data)))
	signer.SignV4(unsigned, s3test.AccessKey, s3test.SecretKey, "", s3test.Region).Header.Write(head)
	head.WriteString("\r\n")

	return s.conn.do(head.Bytes(), data)
}

// pathOf returns the argument by which the system's command names a key.
func (s *folderSystem) pathOf(key string) string {
	if s.isPeer() {
		return mcAlias + "/" + s.bucket + "/" + key
	}
	return s.bucket + "/" + key
}

// runCommand runs framedb or mc.
func (s *folderSystem) runCommand(args ...string) {
	var cmd *exec.Cmd
	if s.isPeer() {
		alias := fmt.Sprintf("MC_HOST_%s=http://%s:%s@%s", mcAlias, s3test.AccessKey, s3test.SecretKey, s.client.EndpointURL().Host)
		cmd = s3test.PeerCommand("mc", filepath.Dir(s.dir), append([]string{"--quiet"}, args...), alias)
	} else {
		cmd = command(s.agent.binary, args, "FRAMEDB_ADDR=unix://"+s.agent.socket)
	}
	s.commands += commandTime(cmd)
	s.lastCommand = cmd.ProcessState
}

// fsspec makes a call of python/bench_folders.py, and returns the number of its results.
func (s *folderSystem) fsspec(call, key string) int {
	if s.python == nil {
		args := []string{s.client.EndpointURL().String(), s3test.AccessKey, s3test.SecretKey}
		if !s.isPeer() {
			args = []string{"unix://" + s.agent.socket}
		}
		s.python = new(s.startProgram(s.pythonWith("s3fs"), "bench_folders.py", args))
	}

	check(s.python.orders.Encode([]string{call, s.bucket + "/" + strings.TrimSuffix(key, "/")}))
	answer, err := s.python.answers.ReadString('\n')
	if err != nil {
		check(fmt.Errorf("bench_folders.py has ended during the call %s: %w", call, err))
	}
	return must(strconv.Atoi(strings.TrimSpace(answer)))
}

// withTouchedMemory returns a way that touches the memory for three copies before each series of puts.
// One touch for a turn would not do, because the sweep frees the objects of earlier series only later.
func (b *bench) withTouchedMemory(way *objectWay) *objectWay {
	touching, dir := *way, b.tempDir()
	touching.prepare = func(l objectLoad) func() error {
		work := way.prepare(l)
		if l.Call == callPut {
			touchMemory(dir, 3*l.Size*l.Objects)
		}
		return work
	}
	return &touching
}

// touchMemory fills and frees pages of the page cache. On a virtual machine, the first use of a page costs several
// times a later one, and only MinIO writes past that cache.
func touchMemory(dir string, size int) {
	file := must(os.Create(filepath.Join(dir, "touched")))
	defer file.Close()
	check(os.Remove(file.Name()))

	for block := make([]byte, 1<<20); size > 0; size -= len(block) {
		must(file.Write(block))
	}
}
