//go:build e2e && slow

package e2e

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/newest"
)

const ledgerCluster = "ledger"

// memberVolume is the volume of one member. Only a node with the label of its zone can mount it.
const memberVolume = `apiVersion: v1
kind: PersistentVolume
metadata: {name: ledger-%[1]d}
spec:
  storageClassName: zonal
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  hostPath: {path: %[2]s, type: Directory}
  claimRef: {namespace: %[3]s, name: redis-data-ledger-redis-node-%[1]d}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: zone, operator: In, values: ["%[1]d"]}]}]}}
`

// ledgerMember is an ordinal of the cluster "ledger". Each member has a node of its own.
type ledgerMember int

func (m ledgerMember) next() ledgerMember { return (m + 1) % 3 }
func (m ledgerMember) node() labNode      { return labNode(m + 1) }
func (m ledgerMember) pod() string        { return fmt.Sprint(ledgerCluster, "-redis-node-", int(m)) }
func (m ledgerMember) dir() string        { return fmt.Sprint("/tmp/hostpath_pv/ledger-", int(m)) } // private to this lab

// start lets the member's pod find its node.
func (m ledgerMember) start(t *testing.T) {
	must(t, "label", "node", m.node().String(), "--overwrite", fmt.Sprint("zone=", int(m)))
}

// redis returns the reply to a command, or the failure.
func (m ledgerMember) redis(command string) string {
	out, err := kubectl(redisAsAgent(m.pod(), command)...)
	if err != nil {
		return err.Error()
	}
	return out
}

func (m ledgerMember) await(t *testing.T, command, want string) {
	t.Helper()
	eventually(t, 4*time.Minute, m.pod()+" shows "+want, func() error {
		if got := m.redis(command); !strings.Contains(got, want) {
			return errors.New(got)
		}
		return nil
	})
}

func (m ledgerMember) stamp() uint64 {
	_, text, _ := strings.Cut(m.redis("fcall_ro "+newest.Library+" 0"), ":")
	number, _ := strconv.ParseUint(strings.TrimSpace(text), 10, 64)
	return number
}

// stopMembers ends pods within a second, and keeps their successors from the nodes.
func stopMembers(t *testing.T, members ...ledgerMember) {
	deletion := []string{"-n", namespace, "delete", "pods", "--grace-period=1"}
	for _, m := range members {
		must(t, "label", "node", m.node().String(), "zone-")
		m.redis("config set replica-priority 0") // no hand-over between members that stop together
		deletion = append(deletion, m.pod())
	}
	must(t, deletion...)
}

// ledger counts the confirmed puts, and knows the latest master.
type ledger struct {
	puts   int
	master ledgerMember
	loss   wire.PartialLoss // the latest that an operator has caused
}

func ledgerPath(n int) string {
	return fmt.Sprintf("/v1/framedbs/%s/objects/entry-%d", ledgerCluster, n)
}

// write confirms a put, and waits until the witness is provably newer than any copy without that put.
func (l *ledger) write(t *testing.T, replicas int, witness ledgerMember) {
	t.Helper()
	before := witness.stamp()
	eventually(t, 2*time.Minute, "a confirmed put", func() error {
		_, err := api("PUT", fmt.Sprint(ledgerPath(l.puts), "?ack=replicated:", replicas), "kept")
		return err
	})
	l.puts++

	eventually(t, 2*time.Minute, "the stamp rises", func() error {
		if now := witness.stamp(); now <= before+newest.Tolerance {
			return fmt.Errorf("got %d after %d", now, before)
		}
		return nil
	})
}

// check starts all members, and reads all puts once the cluster is ready.
func (l *ledger) check(t *testing.T) {
	t.Helper()
	for m := range ledgerMember(3) {
		m.start(t)
	}

	eventually(t, 5*time.Minute, "the cluster is ready", func() error {
		c, err := getFrom[wire.Cluster](1, "/v1/clusters/"+ledgerCluster)
		_, ordinal, _ := c.Status.Master.SplitMember()
		l.master = ledgerMember(ordinal)

		// The status may be from before the stop.
		if err != nil || c.Status.Phase != wire.PhaseReady || strings.Count(l.master.redis("info replication"), "state=online") != 2 {
			return fmt.Errorf("got %+v, %v", c.Status, err)
		}
		if !c.Status.DataLoss.At.IsZero() || c.Status.PartialLoss != l.loss {
			t.Fatalf("got %+v, want no new loss", c.Status)
		}
		return nil
	})
	l.read(t)
}

func (l *ledger) read(t *testing.T) {
	t.Helper()
	for n := range l.puts {
		eventually(t, time.Minute, "a confirmed put is there", func() error {
			_, err := api("GET", ledgerPath(n), "")
			return err
		})
	}
}

// TestNewestCopyWinsAmongPods gives FrameDB commands only in its last two steps.
func TestNewestCopyWinsAmongPods(t *testing.T) {
	must(t, "label", "nodes", "--all", "framedb="+tag)
	createAgentsNamespace(t)
	installAgents(t)
	awaitDeployment(t, 1, 2, 3)

	for m := range ledgerMember(3) {
		output(t, "mkdir", "-p", "-m", "777", m.dir())
		must(t, "apply", "-f", file(t, fmt.Sprintf(memberVolume, int(m), m.dir(), namespace)))
	}
	createWith(t, ledgerCluster, sized(3)+`, "backup": true, "kubernetes": {"storage_class": "zonal", "storage_size": "512Mi"}`)

	l := new(ledger)
	l.check(t)
	for _, s := range []step{
		{"an older disk", l.restoreMastersDisk},
		{"a lagging survivor", l.stopAllButALaggard},
		{"power returns to the master last", func(t *testing.T) { l.cutPower(t, 2) }},
		{"a former master returns first", l.returnFormerMasterFirst},
		{"an empty disk", l.loseMastersDisk},
		{"a majority with the master", l.returnMajority},
		{"power returns to the master first", func(t *testing.T) { l.cutPower(t, 0) }},
		{"power returns to the master second", func(t *testing.T) { l.cutPower(t, 1) }},
	} {
		runSteps(t, step{s.name, func(t *testing.T) {
			l.write(t, 2, l.master.next())
			s.run(t)
			l.check(t)
		}})
	}
	runSteps(t, step{"a forced choice", l.forceFormerMaster}, step{"a removed node", l.removeMastersNode})
}

func (l *ledger) cutPower(t *testing.T, mastersTurn int) {
	order := slices.Insert([]ledgerMember{l.master.next(), l.master.next().next()}, mastersTurn, l.master)
	for _, m := range order {
		node(t, "kill", m.node().number())
	}

	for _, m := range order {
		node(t, "start", m.node().number())
		m.await(t, "info replication", "role:")
	}
}

func (l *ledger) returnFormerMasterFirst(t *testing.T) {
	stopMembers(t, l.master)
	l.write(t, 1, l.master.next())
	stopMembers(t, l.master.next(), l.master.next().next())

	l.master.start(t)
	awaitReason(t, ledgerCluster, "--to "+l.master.pod()+" --force")
}

func (l *ledger) returnMajority(t *testing.T) {
	stopMembers(t, 0, 1, 2)

	l.master.start(t)
	l.master.next().start(t)
	l.master.await(t, "info replication", "role:master")
}

func (l *ledger) loseMastersDisk(t *testing.T) {
	stopMembers(t, 0, 1, 2)
	output(t, "find", l.master.dir(), "-mindepth", "1", "-delete")

	l.master.start(t)
	awaitReason(t, ledgerCluster, "--to "+l.master.pod()+" --force")
}

func (l *ledger) restoreMastersDisk(t *testing.T) {
	files := l.master.dir() + "/appendonlydir"
	output(t, "cp", "-a", files, files+".older")
	l.write(t, 2, l.master.next())

	stopMembers(t, 0, 1, 2)
	if err := errors.Join(os.RemoveAll(files), os.Rename(files+".older", files)); err != nil {
		t.Fatal(err)
	}
}

// stopAllButALaggard also makes the laggard a master, as Sentinel could.
func (l *ledger) stopAllButALaggard(t *testing.T) {
	laggard, replica := l.master.next(), l.master.next().next()
	laggard.await(t, "config set masteruser nobody", "OK")
	laggard.redis("client kill type master")
	l.write(t, 1, replica)

	stopMembers(t, l.master, replica)
	laggard.await(t, "config set masteruser framedb-replica", "OK")
	laggard.redis("-p 26379 sentinel failover " + wire.MasterName)
	laggard.await(t, "info replication", "role:master")
}

// forceFormerMaster gives up a put, which must not return with the newer copies.
func (l *ledger) forceFormerMaster(t *testing.T) {
	l.write(t, 2, l.master.next())
	l.returnFormerMasterFirst(t)

	inPod(t, "node1", "cluster failover "+ledgerCluster+" --to "+l.master.pod()+" --force", nil)
	l.awaitForcedLoss(t)
	l.puts--
	l.check(t)

	if _, err := api("GET", ledgerPath(l.puts), ""); err == nil || !strings.Contains(err.Error(), string(wire.CodeNotFound)) {
		t.Errorf("got %v, want the put that was given up to be missing", err)
	}
}

// removeMastersNode leaves the lab with two nodes.
func (l *ledger) removeMastersNode(t *testing.T) {
	const lost = ledgerMember(2)
	if l.master != lost {
		mustAPI(t, "POST", "/v1/clusters/"+ledgerCluster+"/failover", fmt.Sprintf(`{"to": %q}`, lost.pod()))
		l.check(t)
	}
	l.write(t, 2, lost.next())

	stopMembers(t, 0, 1, lost)
	node(t, "remove", lost.node().number())
	for m := range lost {
		m.start(t)
	}
	awaitReason(t, ledgerCluster, "waits for "+lost.pod()+", whose data may be newer")

	mustAPI(t, "DELETE", "/v1/nodes/"+lost.node().String(), "")
	l.awaitForcedLoss(t)
	l.write(t, 1, lost.next())
	l.read(t)
}

func (l *ledger) awaitForcedLoss(t *testing.T) {
	t.Helper()
	eventually(t, 2*time.Minute, "the loss is reported", func() error {
		c, err := getFrom[wire.Cluster](1, "/v1/clusters/"+ledgerCluster)
		if loss := c.Status.PartialLoss; loss.Cause != wire.LossForced || loss == l.loss {
			return fmt.Errorf("got %+v, %v", c.Status, err)
		}

		l.loss = c.Status.PartialLoss
		return nil
	})
}
