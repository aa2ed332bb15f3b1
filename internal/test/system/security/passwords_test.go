package security

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/agent/cli"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// logIn replaces the pipeline's client by one with this password.
func logIn(p *agenttest.Pipeline, password string) {
	p.T.Helper()
	db, err := client.Open(p.T.Context(), client.Config{Addrs: []string{p.SocketAddr()}, AddrsOnly: true, RetryFor: time.Minute, Password: password})
	if err != nil {
		p.T.Fatal(err)
	}
	p.T.Cleanup(func() { db.Close() })
	p.DB = db
}

// portsOf returns the ports of the pipeline's Redis and Sentinel.
func portsOf(p *agenttest.Pipeline) []string {
	p.T.Helper()
	found, err := p.DB.Client().Instances(p.T.Context(), client.InstanceQuery{Cluster: "c1"})
	if err != nil || len(found) != 1 {
		p.T.Fatal(found, err)
	}
	return []string{strconv.Itoa(found[0].Port), strconv.Itoa(found[0].SentinelPort)}
}

// awaitLogin waits until Redis and Sentinel answer a login and a PING with want. It
// writes a frame before each attempt.
func awaitLogin(p *agenttest.Pipeline, user, password, want string) {
	p.T.Helper()
	for _, port := range portsOf(p) {
		testkit.Eventually(p.T, func() error {
			p.Write(1)
			rdb := redis.NewClient(&redis.Options{Addr: net.JoinHostPort(p.Host, port), Username: user, Password: password})
			defer rdb.Close()
			return agenttest.ContainsAll(rdb.Ping(p.T.Context()).String(), want)
		})
	}
}

func TestApplicationsHaveARestrictedUser(t *testing.T) {
	p := agenttest.NewPipeline(t)
	file := agenttest.File(t, "framedb-app first")
	p.MustStop()
	p.Env = []string{"FRAMEDB_APP_PASSWORD_FILE=" + file}
	p.StartReady()
	awaitLogin(p, wire.AppUser, "first", "PONG")
	awaitLogin(p, "", p.Password(), "PONG")
	awaitLogin(p, "", "first", "WRONGPASS")
	ports := portsOf(p)
	redisCLI := func(port, command string) string {
		args := []string{"-h", p.Host, "-p", port, "--user", wire.AppUser, "--pass", "first"}
		out, err := exec.Command("redis-cli", append(args, strings.Fields(command)...)...).CombinedOutput()
		return fmt.Sprintln(command, string(out), err)
	}

	// The agent restarts the servers, and they are empty: the client has to load its functions.
	for _, pid := range p.PIDs("redis") {
		syscall.Kill(pid, syscall.SIGKILL)
	}
	testkit.Eventually(t, func() error {
		return errors.Join(agenttest.ContainsAll(redisCLI(ports[0], "ROLE"), "master"),
			agenttest.ContainsAll(redisCLI(ports[1], "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"), ports[0]))
	})
	if err := agenttest.ContainsAll(redisCLI(ports[0], "CONFIG SET maxmemory 1"), "NOPERM"); err != nil {
		t.Fatal(err)
	}

	t.Setenv(client.EnvPasswordFile, file)
	logIn(p, "")
	consumer := p.Consume(t.Context(), client.Consume{Group: "recorder", KeepLast: 1000})
	p.Write(1)
	agenttest.WantBatch(t, consumer, int(p.N))
	store, err := p.DB.Client().Objects(t.Context(), "c1")
	if err == nil {
		_, err = store.Put(t.Context(), "model", strings.NewReader("weights"), objects.PutOptions{})
	}
	if err != nil {
		t.Fatal(err)
	}
	if got, _, err := store.ReadAll(t.Context(), "model", 100); string(got) != "weights" {
		t.Errorf("object: %q, %v", got, err)
	}
	var out bytes.Buffer
	root := cli.NewRoot("test")
	root.SetOut(&out)
	root.SetErr(&out)
	root.SetArgs([]string{"--addr", p.SocketAddr(), "frame", "put", "cam-1", agenttest.File(t, "pixels"), "--size", "8x8"})
	if cli.Execute(t.Context(), root) != 0 {
		t.Error(out.String())
	}

	agenttest.WriteLine(t, file, "no login")
	p.AwaitStatus(6, "keeps its previous Redis passwords", "app_password_file")
	awaitLogin(p, wire.AppUser, "first", "PONG")
}

func TestPasswordChangesDuringWrites(t *testing.T) {
	t.Parallel()
	current, former := agenttest.File(t, "old"), filepath.Join(t.TempDir(), "former")
	p := agenttest.NewPipeline(t, "FRAMEDB_PASSWORD_FILE="+current, "FRAMEDB_FORMER_PASSWORD_FILE="+former)
	p.Change(http.MethodPost, "/v1/storage", `{"framedb_id": "disk", "node_tag": "node-1"}`)
	agenttest.PutObject(t, p.AwaitDatabase("disk", "old"), "model")
	awaitDatabase := func(password string, want error) {
		t.Helper()
		testkit.Eventually(t, func() error {
			if _, err := p.AwaitDatabase("disk", password).Ask(t.Context()); !errors.Is(err, want) {
				return fmt.Errorf("the database answers the %s password with %v, want %v", password, err, want)
			}
			return nil
		})
	}
	servers := func() []int { return append(p.PIDs("redis"), p.PIDs("mariadb")...) }
	before := servers()
	group := client.Consume{Group: "recorder", KeepLast: 10_000}
	p.Consume(t.Context(), group).Close()

	agenttest.WriteLine(t, former, "old")
	agenttest.WriteLine(t, current, "new")
	awaitLogin(p, "", "new", "PONG")
	awaitDatabase("new", nil)
	p.MustStop()
	p.Write(1)
	p.StartReady()
	awaitLogin(p, "", "old", "PONG")
	awaitDatabase("old", nil)
	logIn(p, "new")
	if err := os.Remove(former); err != nil {
		t.Fatal(err)
	}
	awaitLogin(p, "", "old", "WRONGPASS")
	awaitDatabase("old", wire.ErrForbidden)

	agenttest.ExpectObject(t, p.AwaitDatabase("disk", "new"), "model")
	consumer := p.Consume(t.Context(), group)
	for n := range int(p.N) {
		agenttest.WantBatch(t, consumer, n+1)
	}
	if after := servers(); !slices.Equal(before, after) {
		t.Errorf("servers restarted: their process IDs were %v and are %v", before, after)
	}
}
