package s3test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// SeaweedConfig describes a SeaweedFS. The zero value has one volume server and one copy.
type SeaweedConfig struct {
	// Volumes is the number of volume servers, each a process with a directory of its own.
	Volumes int
	// Copies is the number of volume servers that store an object. A put needs that many alive, so
	// with Volumes == Copies a dead server stops all puts until ReplaceVolume.
	Copies int
}

// Seaweed is a real SeaweedFS on loopback. It has the same user and region as Server.
type Seaweed struct {
	Endpoint                     string // host:port
	AccessKeyFile, SecretKeyFile string

	Client  *minio.Client
	Gateway *proctest.Process // the master, the filer and the S3 gateway
	Volumes []*proctest.Process

	t     testing.TB
	disks []string // of Volumes
}

// StartSeaweed starts an empty SeaweedFS, until the test ends. The program weed must be in PATH:
// run the test with `internal/dev/with-server.sh seaweedfs go test …`.
func StartSeaweed(t testing.TB, cfg SeaweedConfig) *Seaweed {
	t.Helper()
	cfg.Copies = max(cfg.Copies, 1)
	cfg.Volumes = max(cfg.Volumes, cfg.Copies)
	if _, err := exec.LookPath("weed"); err != nil {
		t.Fatalf("%v; run the test with internal/dev/with-server.sh seaweedfs", err)
	}

	dir := proctest.TempDir(t)
	s := &Seaweed{t: t, AccessKeyFile: filepath.Join(dir, "access"), SecretKeyFile: filepath.Join(dir, "secret")}
	s.must(os.WriteFile(s.AccessKeyFile, []byte(AccessKey), 0o600))
	s.must(os.WriteFile(s.SecretKeyFile, []byte(SecretKey+"\n"), 0o600))

	var ports SeaweedPorts
	for i := range ports {
		ports[i] = reservePort(t)
	}
	args, err := SeaweedArgs(dir, ports)
	s.must(err)
	args = append(args, "-volume=false", fmt.Sprintf("-master.defaultReplication=00%d", cfg.Copies-1))
	t.Cleanup(func() { s.must(ports.RemoveSockets()) })

	s.Endpoint = ports.Endpoint()
	s.Client, err = minio.New(s.Endpoint, &minio.Options{Creds: credentials.NewStaticV4(AccessKey, SecretKey, ""), Region: Region, MaxRetries: 1})
	s.must(err)

	// The volume servers wait for the master, so all start at the same time.
	s.Gateway = s.start("SeaweedFS", dir, args)
	for range cfg.Volumes {
		s.startVolume(ports.master())
	}
	s.await("start SeaweedFS", func(ctx context.Context) error {
		_, err := s.Client.ListBuckets(ctx)
		return err
	})
	return s
}

func (s *Seaweed) startVolume(master string) {
	dir := proctest.TempDir(s.t)
	disk := filepath.Join(dir, "disk")
	s.must(os.Mkdir(disk, 0o700))

	port, grpcPort := reservePort(s.t), reservePort(s.t)
	s.t.Cleanup(func() { os.Remove(seaweedSocket("volume", grpcPort)) })
	args := []string{
		"-logtostderr", "volume", "-dir=" + disk, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master=" + master, "-max=100",
		fmt.Sprint("-port=", port), fmt.Sprint("-port.grpc=", grpcPort),
	}

	s.disks = append(s.disks, disk)
	s.Volumes = append(s.Volumes, s.start("SeaweedFS's volume server", dir, args))
}

// start does not wait for the process, because only a put shows that all parts work together.
func (s *Seaweed) start(name, dir string, args []string) *proctest.Process {
	p := proctest.Start(s.t, proctest.Config{
		Name: name, Dir: dir,
		Command: func(int) *exec.Cmd { return PeerCommand("weed", dir, args) },
		Ready:   func(int) error { return nil },
	})
	s.t.Cleanup(p.LogFailure)
	return p
}

// MakeBucket creates an empty bucket, and returns when it accepts puts.
func (s *Seaweed) MakeBucket(name string) {
	s.t.Helper()
	s.must(s.Client.MakeBucket(s.t.Context(), name, minio.MakeBucketOptions{}))

	// A new SeaweedFS with several volume servers takes one put, and then holds the next for many seconds.
	const key, data = "ready", "ready"
	for range 2 {
		s.await("put into the new bucket "+name, func(ctx context.Context) error {
			_, err := s.Client.PutObject(ctx, name, key, strings.NewReader(data), int64(len(data)), minio.PutObjectOptions{})
			return err
		})
	}
	s.must(s.Client.RemoveObject(s.t.Context(), name, key, minio.RemoveObjectOptions{}))
}

// DestroyVolume kills a volume server and empties its disk.
func (s *Seaweed) DestroyVolume(i int) {
	s.t.Helper()
	s.Volumes[i].Kill()
	s.must(os.RemoveAll(s.disks[i]))
	s.must(os.Mkdir(s.disks[i], 0o700))
}

// ReplaceVolume starts a destroyed volume server again, with its empty disk. SeaweedFS does not
// copy the lost objects back to it.
func (s *Seaweed) ReplaceVolume(i int) {
	s.t.Helper()
	s.Volumes[i].Restart()
}

func (s *Seaweed) await(what string, check func(context.Context) error) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), testkit.PollTimeout)
	defer cancel()

	if err := testkit.TryEvery(100*time.Millisecond, testkit.PollTimeout, func() error { return check(ctx) }); err != nil {
		s.t.Fatalf("%s: %v", what, err)
	}
}

func (s *Seaweed) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func reservePort(t testing.TB) int {
	return int(netip.MustParseAddrPort(proctest.Unreachable(t)).Port())
}

// SeaweedPorts are free ports of 127.0.0.1: one for HTTP and one for gRPC, for each of seaweedServers.
type SeaweedPorts [2 * len(seaweedServers)]int

var seaweedServers = [...]string{"s3", "master", "volume", "filer"}

// Endpoint returns the address of the S3 gateway.
func (p SeaweedPorts) Endpoint() string { return fmt.Sprint("127.0.0.1:", p[0]) }

func (p SeaweedPorts) master() string { return fmt.Sprintf("127.0.0.1:%d.%d", p[2], p[3]) }

// RemoveSockets removes the unix sockets that a killed SeaweedFS leaves behind.
func (p SeaweedPorts) RemoveSockets() (err error) {
	for i, server := range seaweedServers {
		err = errors.Join(err, os.RemoveAll(seaweedSocket(server, p[2*i+1])))
	}
	return err
}

// seaweedSocket returns the path of a server's unix socket, which no flag moves.
func seaweedSocket(server string, grpcPort int) string {
	return fmt.Sprintf("/tmp/seaweedfs-%s-grpc-%d.sock", server, grpcPort)
}

// SeaweedArgs prepares dir, and returns the arguments of weed that run all servers in one process:
// on loopback, without telemetry, and with their data in dir/data.
func SeaweedArgs(dir string, ports SeaweedPorts) ([]string, error) {
	data, users := filepath.Join(dir, "data"), filepath.Join(dir, "s3.json")
	args := []string{
		"-logtostderr", "server", "-dir=" + data, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-volume.max=32",
		"-s3", "-s3.config=" + users, "-s3.port.iceberg=0",
		"-s3.localSocket=" + filepath.Join(dir, "s3.sock"), "-filer.localSocket=" + filepath.Join(dir, "filer.sock"),
	}
	for i, server := range seaweedServers {
		args = append(args, fmt.Sprintf("-%s.port=%d", server, ports[2*i]), fmt.Sprintf("-%s.port.grpc=%d", server, ports[2*i+1]))
	}

	const identities = `{"identities": [{"name": "test", "actions": ["Admin"], "credentials": [{"accessKey": %q, "secretKey": %q}]}]}`
	return args, errors.Join(os.Mkdir(data, 0o700), os.WriteFile(users, fmt.Appendf(nil, identities, AccessKey, SecretKey), 0o600))
}

// PeerCommand prepares an S3 server that runs in dir. It sees none of the user's settings, proxies
// and credentials.
func PeerCommand(program, dir string, args []string, env ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	cmd.Env = append([]string{"HOME=" + dir, "AWS_EC2_METADATA_DISABLED=true"}, env...)
	return cmd
}
