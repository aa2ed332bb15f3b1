package pagetest

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

const (
	readerToken    = "a-token-that-only-reads"
	narrowToken    = "a-token-for-one-bucket"
	secretPassword = "the-password-of-a-database"
)

// storeFixture is three agents with tokens, the cluster alpha, the bucket archive, and a browser at the first agent.
type storeFixture struct {
	*browser
	agents []*agenttest.Agent
	admins []*node // for requests to each agent
}

func startStore(t *testing.T) *storeFixture {
	d := agenttest.NewDeployment(t, 3,
		"FRAMEDB_API_TOKENS_FILE="+agenttest.File(t, "ann admin "+adminToken+"\neve reader "+readerToken),
		"FRAMEDB_NARROW_TOKENS_FILE="+agenttest.File(t, "nina reader "+narrowToken+" instances=archive"))
	s := &storeFixture{browser: open(t, wideWidth, wideHeight), agents: d.Agents}
	for _, a := range d.Agents {
		a.ViaSocket = true
		s.admins = append(s.admins, &node{t: t, host: a.Host, token: adminToken, Process: &proctest.Process{OnPort: 5000}})
	}
	d.StartReady()

	s.post("v1/clusters?wait=3m", `{"name":"alpha","node_tag":"node-1","replicas":3,"quorum":2,"across_nodes":true,"max_memory":67108864}`)
	s.post("v1/buckets?wait=3m", `{"name":"archive","node":"n2","size":"1Gi"}`)
	s.post("v1/sources/gate/mappings", `{"node_tag":"node-1"}`)
	testkit.Eventually(t, d.CatchUp)
	return s
}

func (s *storeFixture) post(path, body string) {
	s.t.Helper()
	s.admins[0].mustRequest("POST", path, "application/json", body)
}

func (s *storeFixture) signIn(token string) { s.visit(s.admins[0].url() + "#token=" + token) }

// waitForRow waits for a row of a table whose cells, joined by "|", match a pattern.
func (b *browser) waitForRow(pattern string) {
	b.t.Helper()
	b.waitUntil("a row matches "+pattern,
		"visible('tbody tr').some((row) => RegExp("+quoted(pattern)+").test([...row.cells].map((cell) => cell.textContent).join('|')))")
}

// inspect checks the layout of the open view, and that it has no secret.
func (s *storeFixture) inspect(name string) {
	s.t.Helper()
	s.checkLayout("store-"+name+"-narrow", narrowWidth, narrowHeight)
	s.checkLayout("store-"+name, wideWidth, wideHeight)

	markup := s.eval("document.documentElement.outerHTML").(string)
	for _, secret := range []string{agenttest.Password, secretPassword, adminToken, readerToken, narrowToken} {
		if strings.Contains(markup, secret) {
			s.t.Errorf("%s: got %q in the page, want no secret", name, secret)
		}
	}
}

// inspectAsReader also checks that the view offers no change.
func (s *storeFixture) inspectAsReader(name string) {
	s.t.Helper()
	s.inspect(name)
	if got := s.eval("visible('main button.button:enabled').map(said).join()"); got != "" {
		s.t.Errorf("%s: got the enabled buttons %s, want none for a reader", name, got)
	}
}

// The steps share one deployment, because its start takes most of the time.
func TestStoreViewsOnThreeAgents(t *testing.T) {
	t.Parallel()
	s := startStore(t)

	s.signIn(readerToken)
	s.readOverview()
	s.readCluster()
	s.readBucket()

	s.signIn(narrowToken)
	s.readOwnInstances()

	s.signIn(adminToken)
	s.failOver()
	s.resizeAndRemoveBucket()

	s.signIn(readerToken)
	s.readManyInstances()
	s.loseLeader()
}

func (s *storeFixture) readOverview() {
	// Another agent counts the bytes of the bucket, and Redis those of the cluster.
	for _, id := range []string{"archive", "alpha"} {
		const written = "visible('.traffic .plot b')[0]?.textContent"
		const read = "visible('.traffic .plot b')[1]?.textContent"
		s.waitUntil("nothing is written", "Number("+written+") === 0")
		if !eventually(func() bool {
			s.admins[1].mustRequest("PUT", "v1/framedbs/"+id+"/objects/big", "", strings.Repeat("x", 1<<20))
			s.admins[1].mustRequest("GET", "v1/framedbs/"+id+"/objects/big", "", "")
			return s.eval("Number("+written+") > 0 && Number("+read+") > 0") == true
		}) {
			s.t.Fatalf("got no bytes during puts and gets of %s, want some", id)
		}
	}

	s.waitForText(".sum span", "1 MiB on disk")
	s.waitUntil("the memory is shown", "visible('.sum span').some((x) => /MiB in memory$/.test(x.textContent))")
	s.waitUntil("frames have no charts", "visible('.plot').length === 3")
	s.inspectAsReader("overview")

	testkit.Eventually(s.t, func() error {
		return agenttest.ContainsAll(s.agents[0].Metrics()+s.agents[1].Metrics()+s.agents[2].Metrics(),
			`framedb_instance_used_bytes{framedb_id="archive",kind="storage"} 1.048576e+06`,
			`framedb_instance_used_bytes{framedb_id="alpha",kind="memory"}`)
	})
}

func (s *storeFixture) readCluster() {
	s.goTo("alpha")
	s.waitForRow(`^alpha-redis-node-\d\|healthy\|master\|n\d\|redis://127\S+\|\d+ MiB of 64 MiB\|$`)
	s.waitForRow(`\|healthy\|replica\|.* of 64 MiB\|\d+ B$`)
	s.waitForRow(`^gate\|node-1$`)
	for _, fact := range []string{"2 of 3 Sentinels", "off: the data is only in memory", "none recorded"} {
		s.waitForText("dd", fact)
	}
	s.inspectAsReader("cluster")
}

func (s *storeFixture) readBucket() {
	s.goTo("Instances")
	s.waitForRow(`^archive\|ready\|bucket\|n2\|\w+://`)
	s.goTo("archive")
	s.waitForText("dd", "1 MiB of 1.0 GiB")
	s.inspectAsReader("bucket")

	lines := s.eval("visible('.snippets code')[0].textContent").(string)
	env := append(os.Environ(), "no_proxy=*", "FRAMEDB_TOKEN_FILE="+agenttest.File(s.t, adminToken))
	testkit.Eventually(s.t, func() error {
		shell := exec.Command("sh", "-ec", lines)
		shell.Env = env
		if out, err := shell.CombinedOutput(); err != nil || !strings.HasSuffix(string(out), "hello\n") {
			return fmt.Errorf("%s: got %q and %v, want the object", lines, out, err)
		}
		return nil
	})
}

func (s *storeFixture) readOwnInstances() {
	s.waitForText("h1", "Sources")
	s.goTo("Instances")
	s.waitUntil("only the token's instance is listed", "visible('tbody tr').map(said).join() === 'archive' && !find('Nodes') && !find('Clusters')")
	s.inspectAsReader("own")

	// A narrow token cannot look an ID up, so any text of a link reaches the lines to copy.
	const name = hostile + `'"$(id)`
	s.eval("location.hash = " + quoted("#/instances/"+url.PathEscape(name)))
	s.waitForText("h1", name)
	agenttest.Must(s.t, agenttest.ContainsAll(s.eval("visible('.snippets')[0].textContent").(string),
		`-T - 'http://`, `%3E'\''%22%24(id)/objects/hello.txt'`, fmt.Sprintf(".objects(%q)", name), fmt.Sprintf("c.Objects(ctx, %q)", name)))
}

func (s *storeFixture) failOver() {
	s.goTo("alpha")
	s.waitForText(".head .state", "ready")
	s.click("Fail over")
	to := s.eval("front.querySelector('select').value").(string)
	s.screenshot("store-failover")
	s.waitForText("dialog code", "framedb cluster failover alpha --to "+to)

	// The owner refuses until it sees the replica in sync. The dialog then stays open.
	s.waitUntil("the failover is done", "!click(find('Change the master')) && !document.querySelector('dialog')")
	s.waitForRow("^" + to + `\|healthy\|master\|`)
}

func (s *storeFixture) resizeAndRemoveBucket() {
	s.goTo("Objects")
	s.click("Details of archive")
	s.click("Resize")
	s.fill("size", "2GiB")
	s.confirm("Resize the bucket", "framedb bucket update archive --size 2GiB")
	s.waitForText("dd", "1 MiB of 2.0 GiB")

	s.click("Remove")
	s.fill("retype", "archiv")
	if s.eval("find('Remove the bucket').disabled") != true {
		s.t.Error("got an enabled button before the bucket's name is typed, want it disabled")
	}
	s.screenshot("store-remove")
	s.write("e")
	s.confirm("Remove the bucket", "framedb bucket remove archive")
	s.waitForText(".head small", "4 of 4 IDs")
}

// The further instances are external databases at a closed port, so they need no servers.
func (s *storeFixture) readManyInstances() {
	s.goTo("Instances")
	for i := range 196 {
		s.post("v1/storage?wait=0", fmt.Sprintf(`{"framedb_id":"db-%d","node_tag":"node-1","password":%q,"external":{"address":"%s:1","database":"db%[1]d"}}`,
			i, secretPassword, s.agents[0].Host))
	}
	s.waitUntil("all are listed", "visible('tbody tr').length === 200")
	s.inspectAsReader("instances")
	s.fill("filter", "redis replica")
	s.waitForText(".head small", "2 of 200 IDs")

	s.goTo("Nodes")
	for _, a := range s.agents {
		s.waitForRow(fmt.Sprintf(`^%s\|alive.*\|%s\|.+\|(voter|leader)\|`, a.Name, a.Addr()))
	}
	s.waitForRow(`\|leader\|`)
	s.waitForRow(`db-\d+and \d+ more`)
	s.inspectAsReader("nodes")
}

func (s *storeFixture) loseLeader() {
	s.agents[1].Kill()
	s.agents[2].Kill()
	s.waitForText(".hint", "There is no leader, so nothing can be changed.")

	s.click("Overview")
	s.waitUntil("that is the first problem", "visible('.finding h2')[0].textContent.startsWith('There is no leader') && /to solve$/.test(said(visible('h1')[0]))")
	s.inspectAsReader("leaderless")
}

func TestClusterViewShowsTheLastLoss(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.cameras()
	b := open(t, wideWidth, wideHeight)
	b.visit(n.url() + "#/clusters/cameras")
	b.eval(`((realFetch) => { window.fetch = async (url, options) => {
		const response = await realFetch(url, options);
		if (!String(url).endsWith('v1/clusters') || !response.ok) return response;
		return Response.json((await response.json()).map((c) => ({ ...c, status: { ...c.status, ...window.losses } })));
	}; })(fetch)`)

	b.eval("window.losses = { data_loss: { at: '2026-03-02T12:00:00Z', keys: 7 }, partial_loss: { at: '2026-03-01T12:00:00Z', master: 'm' } }")
	b.waitUntil("the later loss is shown", "visible('dd').some((x) => said(x).endsWith(': restarted empty, and lost 7 keys'))")
	b.eval("losses.partial_loss.at = '2026-03-03T12:00:00Z'")
	b.waitUntil("the partial loss is shown", "visible('dd').some((x) => said(x).endsWith('data of m, which may lack writes'))")
}

func TestUntypedObjectIsDownloaded(t *testing.T) {
	t.Parallel()
	const object = "v1/framedbs/cameras/objects/clip.mp4"
	n := start(t)
	n.cameras()
	n.mustRequest("PUT", object, "", "a video")

	downloads := proctest.TempDir(t)
	b := open(t, wideWidth, wideHeight)
	b.call("Page.setDownloadBehavior", map[string]any{"behavior": "allow", "downloadPath": downloads}, nil)

	// Chromium drops a request when a network interface changes, and a busy agent may answer with an error page.
	testkit.Eventually(t, func() error {
		var got struct{ ErrorText string }
		b.call("Page.navigate", map[string]any{"url": n.url() + object}, &got)
		if got.ErrorText != "net::ERR_ABORTED" {
			return fmt.Errorf("got the error %q, want a navigation that gives way to a download", got.ErrorText)
		}
		return nil
	})
	testkit.Eventually(t, func() error {
		_, err := os.Stat(filepath.Join(downloads, "clip.mp4"))
		return err
	})
}

func TestPageNamesADeadNodeFirst(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 1)
	home, other := d.Agents[0], d.Add("n2", "FRAMEDB_NODE_TAG=edge")
	d.StartReady()
	home.Framedb("bucket create corpus", 0)
	home.Framedb("cluster create frames --node-tag node-1", 0)
	testkit.Eventually(t, d.CatchUp)

	// Without a leader, the stored phases stay ready however long the test takes.
	home.PowerOff()

	b := open(t, wideWidth, wideHeight)
	b.visit("http://" + other.Addr() + "/")
	b.waitUntil("the node follows the leader", "visible('.finding h2')[1]?.textContent.startsWith('Agent n1 does not answer')")
	b.waitUntil("no label is advised", "visible('.finding').every((f) => !f.textContent.includes('node label'))")

	const stale = `\|unknown ?node n1 does not answer\|`
	b.waitForRow("^corpus" + stale)
	b.waitForRow("^frames" + stale)

	b.goTo("Instances")
	b.waitForRow("^corpus" + stale + "bucket")

	b.goTo("Clusters")
	b.waitForRow("^frames" + stale)
}
