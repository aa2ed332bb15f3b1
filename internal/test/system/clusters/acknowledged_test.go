package clusters

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/certstest"
)

// books is a site with tokens and TLS, and a bookkeeper on server 1 that waits for one replica.
type books struct {
	*site
	keeper *program
	notes  string
}

func newBooks(t *testing.T, flags string) *books {
	const token = "the-token-of-the-bookkeeper"
	signer := certstest.New(t)
	ofAgents, ofRedis := signer.Agent(t.TempDir()), signer.Redis(t.TempDir())
	env := append(agenttest.TLSEnv(ofAgents), "FRAMEDB_API_TOKENS_FILE="+agenttest.File(t, "books admin "+token),
		"FRAMEDB_REDIS_TLS_CERT_FILE="+ofRedis.Cert, "FRAMEDB_REDIS_TLS_KEY_FILE="+ofRedis.Key)

	b := &books{site: newSite(t, 3, "--tls "+flags, func(*agenttest.Agent) []string { return env }), notes: t.TempDir()}
	b.mapSource("books", "{}")
	b.must(b.servers[1].Deployment().CatchUp())

	b.keeper = runProgram(b.Lab, 1, []string{
		programEnv + "=books", notesEnv + "=" + b.notes, client.EnvAddr + "=" + b.servers[1].SocketAddr(),
		client.EnvCACert + "=" + ofAgents.CA, client.EnvTokenFile + "=" + agenttest.File(t, token),
	}, os.Args[0], "books", "1")
	b.keeper.awaitWrites("at first")
	return b
}

// awaitMapping maps a source at a server, and waits until the bookkeeper has watched and read that.
func (b *books) awaitMapping(via int, source string) {
	b.T.Helper()
	start := time.Now()
	_, err := b.apis[via].CreateMapping(b.T.Context(), wire.SourceID(source), wire.CreateMapping{NodeTag: "site", Cluster: "wide"})
	b.must(err)

	testkit.Eventually(b.T, func() error {
		_, err := os.Stat(filepath.Join(b.notes, source))
		return err
	})
	b.T.Logf("the mapping %s arrived after %v", source, time.Since(start).Round(time.Millisecond))
}

// moveMaster makes a planned failover to a server, and returns the bookkeeper's longest pause.
func (b *books) moveMaster(to int) time.Duration {
	b.T.Helper()
	c, _ := b.ready(to)
	b.keeper.awaitWrites("before a planned failover")
	b.keeper.forgetPauses()

	_, err := b.apis[to].FailoverCluster(b.T.Context(), "wide", c.Name.Member(slices.Index(c.Placement, serverName(to))), testkit.PollTimeout)
	b.must(err)
	b.ready(to)
	b.keeper.awaitWrites("after a planned failover")

	pause, _ := b.keeper.pauses()
	return pause
}

// audit ends the bookkeeper, which then reads each acknowledged object again.
func (b *books) audit() {
	b.T.Helper()
	b.keeper.input.Close()
	b.keeper.awaitDeliveries()
}

// cutRaft drops the packets between a server and the Raft ports, or lets them pass again.
func (s *site) cutRaft(i int, off bool) {
	verb := map[bool]string{true: "add", false: "del"}[off]
	for _, port := range []string{"sport", "dport"} {
		s.IP("-n %s rule %s ipproto tcp %s 5001 blackhole", s.Namespace(i), verb, port)
	}
}

// memberOn returns a client of the Redis on a server.
func (s *site) memberOn(i int) *redis.Client {
	c, _ := s.ready(i)
	id := c.Name.Member(slices.Index(c.Placement, serverName(i)))
	rdb := redis.NewClient(&redis.Options{Network: "unix", Addr: s.servers[i].RedisSocket(string(id)), Password: s.servers[i].Password()})
	s.T.Cleanup(func() { rdb.Close() })
	return rdb
}

// fullCopies returns how often each member has sent all its data.
func (s *site) fullCopies() (counts []string) {
	for i := 1; i <= 3; i++ {
		counts = append(counts, s.memberOn(i).InfoMap(s.T.Context(), "stats").Item("Stats", "sync_full"))
	}
	return counts
}

// resyncReasons returns what the members and Sentinels have logged of full copies.
func (s *site) resyncReasons() string {
	reason := regexp.MustCompile(`.*(Full resync|not accepted|not possible|Unable to partial|PSYNC|convert-to-slave|fix-slave-config|tilt).*`)

	var lines []string
	for _, server := range s.servers[1:] {
		paths, _ := filepath.Glob(filepath.Join(server.ClusterDir("wide"), "*", "*.log"))
		for _, path := range paths {
			log, _ := os.ReadFile(path)
			lines = append(lines, reason.FindAllString(string(log), -1)...)
		}
	}
	return strings.Join(lines, "\n")
}

func TestAcknowledgedWritesSurviveRestartsFailoversAndSplits(t *testing.T) {
	t.Parallel()
	b := newBooks(t, "")

	// No call may fail during rolling restarts and planned failovers.
	for i := 1; i <= 3; i++ {
		b.servers[i].MustStop()
		b.keeper.awaitWrites("without an agent")
		b.servers[i].Deployment().StartReady()
	}
	for _, to := range []int{2, 3, 1} {
		t.Logf("the planned failover to server %d paused the writes for %v", to, b.moveMaster(to))
	}
	agenttest.WriteLine(t, filepath.Join(b.notes, faultsNote), "")
	b.awaitMapping(2, "after-restarts")

	// Each agent loses the leader in turn, so the watch has to move wherever it is.
	for i := 1; i <= 3; i++ {
		b.cutRaft(i, true)
		b.awaitMapping(i%3+1, fmt.Sprint("without-", i))
		b.cutRaft(i, false)
		b.must(b.servers[i].Deployment().CatchUp())
	}

	// The program is cut off together with the master, which still takes writes for some seconds.
	b.moveMaster(1)
	others := []*redis.Client{b.memberOn(2), b.memberOn(3)}
	b.Cut(1, true)

	// The split ends during the failover, so the second replica may confirm more writes of the old master.
	testkit.Until(t, "one of the others is promoted", testkit.Holds(func() bool {
		return slices.ContainsFunc(others, func(rdb *redis.Client) bool {
			return strings.Contains(rdb.Info(t.Context(), "replication").Val(), "role:master")
		})
	}))
	b.Cut(1, false)

	b.moveMaster(2)
	b.powerOff(2)
	b.keeper.awaitWrites("after the loss of the master")
	b.awaitMapping(3, "after-the-loss")
	b.audit()
}

func TestStatusNamesAFollowerThatLosesLargePackets(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3, "")
	status, err := s.apis[1].Status(t.Context())
	s.must(err)
	leader := serverOf(status.Leader)
	follower := leader%3 + 1

	// A bridge passes unsegmented packets of any size. The leader may change, so both possible leaders segment their packets.
	for _, i := range []int{leader, follower%3 + 1} {
		s.IP("-n %s link set eth0 gso_max_segs 1", s.Namespace(i))
	}
	s.IP("-n %s link set port%d mtu 1000", s.Name, follower)
	large := fmt.Appendf(nil, `{"note":%q}`, strings.Repeat("x", 3000))
	_, err = s.apis[leader].CreateMapping(t.Context(), "large", wire.CreateMapping{NodeTag: "site", Cluster: "wide", Metadata: large})
	s.must(err)

	// Heartbeats pass while a connection is left. A new one fails, because the handshake of TLS is large too.
	testkit.Eventually(t, func() error {
		status, err := s.apis[leader].Status(t.Context())
		if err != nil {
			return err
		}

		out, code := s.servers[leader].RunStatus("--check")
		if code != 6 {
			return fmt.Errorf("exit code %d, want 6:\n%s", code, out)
		}
		return agenttest.ContainsAll(out, fmt.Sprintf("agent %s serves old mappings: the leader %s has not reached", serverName(follower), status.Leader))
	})
}

// TestPlannedFailoverFigure measures the pause of a writer that waits for a replica, with 120 MiB in the cluster.
func TestPlannedFailoverFigure(t *testing.T) {
	trials, _ := strconv.Atoi(os.Getenv("FRAMEDB_TEST_FAILOVERS"))
	if trials < 1 {
		t.Skip("a measurement: set FRAMEDB_TEST_FAILOVERS to the number of trials")
	}

	b, f := newBooks(t, "--max-memory 1GiB"), newFigure(t)
	_, master := b.ready(1)
	rdb, ballast := b.memberOn(master), testkit.Noise("ballast", 1<<20)
	for i := range 120 {
		b.must(rdb.Set(t.Context(), fmt.Sprint("ballast-", i), ballast, 0).Err())
		b.must(rdb.Wait(t.Context(), 2, time.Minute).Err())
	}

	before := b.fullCopies()
	for n := range trials {
		master = master%3 + 1
		f.add("planned failover", b.moveMaster(master), 0)
		if got := b.fullCopies(); !slices.Equal(got, before) {
			t.Fatalf("got the full copies %v after failover %d, want %v as before; Redis says:\n%s", got, n+1, before, b.resyncReasons())
		}
	}
	b.audit()
}
