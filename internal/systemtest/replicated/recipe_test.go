//go:build replicated

package replicated

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/testkit/agenttest"
	"github.com/framedb/framedb/internal/testkit/polltest"
)

var events = flag.String("events", "", "the events to test, separated by commas; the default is all")

// recipe is three servers that were set up as docs/operations/high-availability.md says.
type recipe struct {
	t       *testing.T
	servers []*server
	written []*writer // all that have ended
}

func startRecipe(t *testing.T) *recipe {
	if *files == "" {
		t.Fatal("-files is missing: run make test-replicated")
	}

	// The test reaches the agents as a program on a fourth machine does.
	lab := agenttest.NewLab(t, 3)
	lab.IP("link add eth0 type veth peer name user netns %s", lab.Name)
	lab.IP("-n %s link set user master bridge up", lab.Name)
	lab.IP("addr add %s/24 dev eth0", agenttest.LabAddr(100))
	lab.IP("link set eth0 up")

	r := &recipe{t: t}
	for number := 1; number <= lab.Size; number++ {
		s := &server{t: t, lab: lab, number: number}
		r.servers = append(r.servers, s)
		t.Cleanup(s.cleanUp)
	}

	inLab(t, "ln -s %[1]s/test /usr/bin/framedb && ln -s %[1]s/deploy .", *files)
	inLab(t, "%s", r.steps("Prepare the files")[0].commands)
	for _, s := range r.servers {
		r.install(s)
	}

	first := r.servers[0]
	r.follow(r.steps("Connect Garage"), first, r.garageIDs()...)
	r.follow(r.steps("Start Galera and the agents"), first)
	r.follow(r.steps("Create the bucket"), first)
	return r
}

// install boots a server with a new disk, and installs its files.
func (r *recipe) install(s *server) {
	r.t.Helper()
	s.replaceDisk()
	s.switchOn()
	s.run("systemctl is-system-running --wait || true") // Debian starts a MariaDB without Galera

	// The cache would hide an object that the store has lost.
	inLab(r.t, "cp -a site/%s/. %s/root/root", s.name(), s.dir())
	s.run("echo 'object_cache: 0' >>agent.yaml")
	s.run(r.steps("Install the files")[0].commands)
}

// garageIDs returns the manual's placeholders, each followed by its value.
func (r *recipe) garageIDs() (edits []string) {
	for _, s := range r.servers {
		edits = append(edits, fmt.Sprint("ID", s.number), s.run("garage node id -q"))
	}
	return edits
}

func (r *recipe) shortID(s *server) string { return s.run("garage node id -q | cut -c-16") }

// awaitCopies waits until the manual's check passes on each server.
func (r *recipe) awaitCopies() {
	r.t.Helper()
	check := r.steps("Check the copies")[0].commands
	for _, s := range r.servers {
		agenttest.Must(r.t, polltest.TryEvery(2*time.Second, commandTimeout, func() error {
			_, err := s.try(check)
			return err
		}))
	}
}

// bucketAt returns the bucket through the agent of one server alone.
func (r *recipe) bucketAt(s *server) *objects.Store {
	r.t.Helper()
	api, err := client.New(client.Config{
		Addrs: []string{s.address() + ":5000"}, AddrsOnly: true, RetryFor: polltest.Timeout,
		CAFile: "/scratch/site/ca.crt", TokenFile: "/scratch/site/ops.token",
	})
	agenttest.Must(r.t, err)
	r.t.Cleanup(api.Close)

	store, err := api.Objects(r.t.Context(), corpus)
	agenttest.Must(r.t, err)
	return store
}

// write starts a writer at each of the servers, and waits until each has put objects of all sizes.
func (r *recipe) write(event string, pause time.Duration, servers ...*server) *writers {
	r.t.Helper()
	r.t.Logf("--- %s", event)

	stores := map[string]*objects.Store{}
	for _, s := range servers {
		stores[event+"/"+s.name()] = r.bucketAt(s)
	}

	ws := startWritersEvery(r.t, pause, stores)
	r.written = append(r.written, ws.all...)
	ws.awaitPuts()
	return ws
}

// verifyAt reads all objects that were ever acknowledged through one server.
func (r *recipe) verifyAt(s *server) {
	r.t.Helper()
	store, count := r.bucketAt(s), 0
	for _, w := range r.written {
		w.verify(r.t, store)
		count += w.acknowledged
	}
	r.t.Logf("%s has all %d objects", s.name(), count)
}

// replace destroys a server during puts, and sets it up again during puts.
func (r *recipe) replace(lost *server) {
	r.t.Helper()
	oldID := r.shortID(lost)
	ws := r.write("loss-of-"+lost.name(), 300*time.Millisecond, r.others(lost)...)

	cutPower(lost)
	ws.awaitPuts()

	r.install(lost)
	r.refill(lost, oldID)
	lost.run("journalctl -u mariadb | grep 'rsync SST completed on joiner'")

	ws.verify()
	r.awaitCopies()
	r.verifyAt(lost)
}

// replaceDataDisk empties only the disk of a server's Garage.
func (r *recipe) replaceDataDisk(s *server) {
	r.t.Helper()
	r.t.Log("--- loss of the data disk of", s.name())
	oldID := r.shortID(s)
	s.run("systemctl stop garage; rm -r /var/lib/garage/*; systemctl restart garage; until garage status; do sleep 1; done")

	r.refill(s, oldID)
	r.awaitCopies()
	r.verifyAt(s)
}

// refill follows the manual for a server whose Garage is empty. Gets would also find a block on another
// server, so it checks that the new disk has all that each other one has.
func (r *recipe) refill(s *server, oldID string) {
	r.t.Helper()
	const listBlocks = "find /var/lib/garage/data -mindepth 3 -type f -printf '%f\\n' | grep -E '^[0-9a-f]{64}(.zst)?$'"
	var before []string
	for _, other := range r.others(s) {
		before = append(before, strings.Fields(other.run(listBlocks))...)
	}

	edits := append(r.garageIDs(), "OLD", oldID, "NEW", r.shortID(s))
	r.follow(r.steps("Replace a server or its disk"), s, edits...)

	after := s.run(listBlocks)
	missing := slices.DeleteFunc(before, func(block string) bool { return strings.Contains(after, block) })
	for _, block := range missing {
		// A block of an interrupted put has no object, and waits for its deletion.
		if info := s.run("garage block info " + block[:64] + " || true"); isReferenced.MatchString(info) {
			r.t.Fatalf("%s lacks the block %s after the manual's steps:\n%s", s.name(), block, info)
		}
	}
}

var isReferenced = regexp.MustCompile(`Refcount:\s+[1-9]`)

func (r *recipe) cutAllPower(event string) {
	r.t.Helper()
	ws := r.write(event, 0, r.servers...)
	cutPower(r.servers...)
	ws.interrupt()

	for _, s := range r.servers {
		s.switchOn()
		if s.hasUnsynced() {
			r.t.Fatalf("the power cut has kept a write of %s that was not synced", s.name())
		}
	}

	r.awaitCopies()
	r.verifyAt(r.servers[0])
}

// restartAll switches the servers off in order. The first is behind, because puts go on without it.
func (r *recipe) restartAll() {
	r.t.Helper()
	first := r.servers[0]
	ws := r.write("orderly-stop", 100*time.Millisecond, r.others(first)...)
	switchOff(first)
	ws.awaitPuts()
	ws.verify()
	switchOff(r.others(first)...)

	for _, s := range r.servers {
		s.switchOn()
	}

	steps := r.steps("Start after all servers were off")
	r.follow(steps[1:], r.newest(steps[0]))
	r.awaitCopies()
	r.verifyAt(first)
}

var galeraPosition = regexp.MustCompile(`--wsrep_start_position=[-0-9a-f]{36}:(-?\d+)`)

// newest runs the step that prints each server's position, and returns the server with the highest.
func (r *recipe) newest(ask step) (newest *server) {
	r.t.Helper()
	highest := -1
	for _, s := range r.servers {
		out := s.run(ask.commands)
		match := galeraPosition.FindStringSubmatch(out)
		if match == nil {
			r.t.Fatalf("%s: got %q, want a position", s.name(), strings.TrimSpace(out))
		}

		position, err := strconv.Atoi(match[1])
		agenttest.Must(r.t, err)
		r.t.Logf("%s is at %d", s.name(), position)
		if position > highest {
			newest, highest = s, position
		}
	}
	return newest
}

// The events share one deployment. After the third replacement, no disk has seen the first puts,
// so those objects can only have come by the manual's steps.
func TestRecipeLosesNoAcknowledgedObject(t *testing.T) {
	r := startRecipe(t)

	for _, event := range []struct {
		name   string
		happen func()
	}{
		{"early-power-cut", func() { r.cutAllPower("early-power-cut") }},
		{"orderly-stop", r.restartAll},
		{"server-1", func() { r.replace(r.servers[0]) }},
		{"server-2", func() { r.replace(r.servers[1]) }},
		{"server-3", func() { r.replace(r.servers[2]) }},
		{"data-disk", func() { r.replaceDataDisk(r.servers[0]) }},
		{"power-cut", func() { r.cutAllPower("power-cut") }},
	} {
		if *events == "" || slices.Contains(strings.Split(*events, ","), event.name) {
			event.happen()
		}
	}

	r.write("end", 0, r.servers...).verify()
	t.Log(r.servers[0].run("framedb bucket check " + corpus))
}
