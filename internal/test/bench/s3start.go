package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/minio/minio-go/v7"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

const s3Bucket = "disk"

// startS3Agent starts an agent with tokens, and returns its S3 address. Each of FrameDB's systems has
// an agent of its own, so that its processor time and its disk are not mixed with another's.
func (b *bench) startS3Agent(env ...string) (*agent, string) {
	a := b.newAgent()
	b.enableS3(a)
	a.env = append(a.env, env...)
	b.start(a)
	return a, a.s3Addr
}

// enableS3 gives an agent that has not started an S3 address, and tokens.
func (b *bench) enableS3(a *agent) {
	tokens := filepath.Join(b.tempDir(), "tokens")
	check(os.WriteFile(tokens, []byte(s3test.AccessKey+" writer "+s3test.SecretKey), 0o600))

	a.s3Addr = fmt.Sprint("127.0.0.1:", freePorts(1)[0])
	a.env = append(a.env, "FRAMEDB_S3_LISTEN="+a.s3Addr, "FRAMEDB_API_TOKENS_FILE="+tokens, "FRAMEDB_REDIS_PORT=0")
}

func (b *bench) startInstance() *s3System { return b.startPersistent("instance", wire.StorageSpec{}) }

func (b *bench) startBucket() *s3System {
	return b.startPersistent("bucket", wire.StorageSpec{Bodies: &wire.Bodies{}})
}

func (b *bench) startPersistent(name string, spec wire.StorageSpec) *s3System {
	a, addr := b.startS3Agent(withMariaDB)
	spec.NodeTag = benchTag
	must(a.api.CreateStorage(b.ctx, wire.CreateStorage{ID: s3Bucket, StorageSpec: spec}, timeout))

	database := slices.Concat(a.serverPIDs("mariadbd"), a.serverPIDs("tidb"))
	if len(database) == 0 {
		check(fmt.Errorf("the %s has no process after %v", name, timeout))
	}
	s := b.newS3System(name, addr, s3Bucket, a.dir, append([]int{a.Pid}, database...)...)
	s.agent = a
	return s
}

func (b *bench) startS3Cluster() *s3System {
	a, addr := b.startS3Agent()
	b.createCluster(a, 1)
	return b.newS3System("cluster", addr, string(benchCluster), a.dir, append([]int{a.Pid}, a.serverPIDs("redis")...)...)
}

// startMinIOServer starts a MinIO that neither looks for updates nor calls home.
func (b *bench) startMinIOServer(dir string, args []string, env ...string) *server {
	env = append(env, "MINIO_ROOT_USER="+s3test.AccessKey, "MINIO_ROOT_PASSWORD="+s3test.SecretKey,
		"MINIO_UPDATE=off", "MINIO_CALLHOME_ENABLE=off", "MINIO_BROWSER=off")
	return b.startPeer(s3test.PeerCommand("minio", dir, args, env...))
}

func (b *bench) startMinIO() *s3System {
	dir, addr := b.tempDir(), fmt.Sprint("127.0.0.1:", freePorts(1)[0])
	data := filepath.Join(dir, "data")
	server := b.startMinIOServer(dir, []string{"server", "--quiet", "--address", addr, data})

	s := b.newS3System("MinIO", addr, s3Bucket, data, server.Pid)
	server.await(b.ctx, s.makeBucket)
	return s
}

// startSeaweed starts SeaweedFS. The caller must call await before it uses the system.
func (b *bench) startSeaweed() (s *s3System, await func()) {
	var ports s3test.SeaweedPorts
	copy(ports[:], freePorts(len(ports)))
	dir := b.tempDir()
	args, data := must(s3test.SeaweedArgs(dir, ports)), filepath.Join(dir, "data")

	// Its S3 gateway does not sync, so the file system has to.
	if output, err := exec.Command("chattr", "+S", data).CombinedOutput(); err != nil {
		check(fmt.Errorf("cannot make SeaweedFS sync: %w: %s; set TMPDIR to a directory on ext4 or XFS", err, output))
	}

	b.cleanup(ports.RemoveSockets)
	server := b.startPeer(s3test.PeerCommand("weed", dir, args))
	s = b.newS3System("SeaweedFS", ports.Endpoint(), s3Bucket, data, server.Pid)

	return s, func() {
		server.await(b.ctx, s.makeBucket)
		server.await(b.ctx, func(context.Context) error { return s.put("ready", newData(1<<20)) })

		// A new master holds back its volumes for a while, and puts stall meanwhile.
		server.await(b.ctx, func(context.Context) error {
			if volumes, _ := filepath.Glob(filepath.Join(data, s3Bucket+"_*.dat")); len(volumes) < 6 {
				return fmt.Errorf("it has %d of 6 volumes", len(volumes))
			}
			return nil
		})
	}
}

func (b *bench) startPeer(cmd *exec.Cmd) *server {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	server := b.startServer(cmd, cmd.Dir)
	b.cleanup(func() error { // a clean shutdown of SeaweedFS waits for ten seconds
		server.Kill()
		return nil
	})
	return server
}

func (s *s3System) makeBucket(ctx context.Context) error {
	return s.client.MakeBucket(ctx, s.bucket, minio.MakeBucketOptions{})
}

// freePorts returns n loopback ports that were free a moment ago.
func freePorts(n int) (ports []int) {
	for range n {
		l := must(net.Listen("tcp", "127.0.0.1:0"))
		defer l.Close()
		ports = append(ports, l.Addr().(*net.TCPAddr).Port)
	}
	return ports
}
