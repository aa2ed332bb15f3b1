//go:build replicated

package copies

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

// Each wiped server gets its copy back by the command that status prints.
func TestBucketSurvivesTheWipeOfEachServerInTurn(t *testing.T) {
	s := newBucketSite(t)
	s.createBucket("--copies 3", "3/3")
	stop := s.write()

	for _, victim := range s.Agents {
		victim.KillServers()
		agenttest.Must(t, os.RemoveAll(victim.Dir))
		agenttest.Must(t, os.Mkdir(victim.Dir, 0o700))
		s.awaitPuts()
		s.startAgents(victim)

		move := fmt.Sprintf("bucket move %s --from %s --to %[2]s", instance, victim.Name)
		victim.AwaitStatus(6, "is missing: mount its disk", move)
		victim.Framedb(move+" --wait 5m", 0)
	}

	deleted := s.deleteSome(5)
	stop()
	s.checkFolders(deleted...)
	s.checkObjects(s.Agents[0])
}

func TestBucketLosesNothingInAPowerCutOrARollingRestart(t *testing.T) {
	s := newBucketSite(t)
	disks := s.mountDisks()
	s.createBucket("--copies 3")

	stop := s.write()
	s.cutPower(disks)
	stop()
	s.startAgents(s.Agents...)
	s.checkFolders()

	stop = s.write()
	for _, a := range s.Agents {
		a.MustStop()
		s.awaitPuts()
		a.StartReady()
		agenttest.Must(t, s.CatchUp())
		s.awaitComplete(3)
	}
	s.wantNoFailure(stop)
	s.checkFolders()
}

// The files lie on disks of their own, so the database of the single copy is copied, and not renamed.
func TestBucketGoesOnWhileADiskOfFilesHangsOrIsFull(t *testing.T) {
	s := newBucketSite(t)
	var disks []agenttest.Disk
	for _, a := range s.Agents {
		holder := agenttest.New(t)
		disks = append(disks, holder.MountDisk())
		a.Env = append(a.Env, "FRAMEDB_BODIES_DIR="+filepath.Join(holder.Dir, "bodies"), "FRAMEDB_STORAGE_MIN_FREE=1GiB")
	}
	s.createBucket("--node n1")
	stop := s.write()

	victim := s.Agents[2]
	filler := filepath.Join(victim.BodiesDir(), "filler")
	fill := func() {
		agenttest.Must(t, os.MkdirAll(victim.BodiesDir(), 0o700))
		_, err := agenttest.Output(victim.Command(t.Context(), "fallocate", "--length", "1G", filler))
		agenttest.Must(t, err)
	}

	// The others learn of the full disk by gossip. Until then, the password makes the request fail for another reason.
	fill()
	s.Agents[0].AwaitOutput("bucket update "+instance+" --copies 3 --password-file "+agenttest.File(t, "refused"), 4, "need room for")
	agenttest.Must(t, os.Remove(filler))
	s.Agents[0].AwaitOutput("bucket update "+instance+" --copies 3 --wait 5m", 0, "3/3")
	s.wantNoFailure(stop)

	stop = s.write()
	disks[2].Freeze()
	s.awaitPuts()
	s.awaitPuts()
	s.awaitComplete(2)
	disks[2].Thaw()
	s.awaitComplete(3)

	fill()
	s.Agents[0].AwaitStatus(6, "the one on n3 is not complete", "is full")
	s.awaitPuts()
	agenttest.Must(t, os.Remove(filler))

	s.wantNoFailure(stop)
	s.checkFolders()
}

func TestBucketMoveResumesAfterKills(t *testing.T) {
	s := newBucketSite(t)
	s.createBucket("--copies 3")
	stop := s.write()
	s.awaitPuts()

	source, _ := s.roles()
	target := s.Add("n4")
	target.StartReady()
	agenttest.Must(t, s.CatchUp())
	source.AwaitOutput(fmt.Sprintf("bucket move %s --from %s --to n4 --wait 1ms", instance, source.Name), 5)

	// The steps are the new folder, the copy of the database, and that of the files.
	for _, hasBegun := range []func() bool{
		func() bool { return folderOf(target) != "" },
		func() bool { return len(target.PIDs("mariadbd")) > 0 },
		func() bool { files, _ := filesOn(target); return len(files) > 0 },
	} {
		agenttest.Must(t, testkit.TryEvery(10*time.Millisecond, patience, testkit.Holds(hasBegun)))
		target.KillServers()
		source.KillServers()
		s.startAgents(source, target)
	}

	s.await("n4 is complete", func(p *wire.PersistentInstance) bool { return p.Status.CompleteCopies == 3 })
	agenttest.Must(t, testkit.Try(patience, testkit.Holds(func() bool { return folderOf(source)+memberDir(source) == "" })))
	stop()
	s.checkFolders()
	s.checkObjects(source)
}

func TestBucketMemberIsAdoptedAfterTheRaftLogIsLost(t *testing.T) {
	s := newBucketSite(t)
	s.createBucket("--copies 3")
	s.write()()
	s.checkFolders()

	last, _ := s.roles()
	for _, a := range s.Agents {
		a.KillServers()
	}

	// A new deployment gets the disks of the member that was active.
	alone := agenttest.NewDeployment(t, 1, "FRAMEDB_NODE_TAG=site").Agents[0]
	for _, name := range []string{"bodies", "storage"} {
		agenttest.Must(t, os.Rename(filepath.Join(last.Dir, name), filepath.Join(alone.Dir, name)))
	}
	alone.StartReady()
	alone.AwaitOutput("status", 0, "framedb bucket adopt "+instance)

	alone.Framedb("bucket adopt "+instance+" --wait 5m", 0)
	s.checkObjects(alone)
	alone.Framedb("bucket check "+instance, 0, "intact")
	alone.Framedb("bucket info "+instance, 0, "on node n1")
}

func TestBucketMemberIsAdoptedWhenTheOthersAreDead(t *testing.T) {
	s := newBucketSite(t)
	s.createBucket("--copies 3")
	s.write()()
	s.checkFolders()

	// Two further voters keep Raft's majority.
	for _, name := range []wire.NodeName{"n4", "n5"} {
		s.Add(name, "FRAMEDB_NODE_TAG=other").StartReady()
	}
	last, others := s.roles()
	for _, a := range others {
		testkit.Until(t, "Raft has three live voters", testkit.Holds(func() bool {
			output, _ := last.RunStatus()
			return len(regexp.MustCompile(`alive +(leader|voter)`).FindAllString(output, -1)) >= 3
		}))
		a.KillServers()
		last.AwaitOutput("node remove "+string(a.Name)+" --yes", 0)
	}

	last.Framedb("bucket adopt "+instance+" --wait 5m", 0)
	s.write()()
	s.checkObjects(last)
}

func TestBucketInAStoreKeepsThreeDatabases(t *testing.T) {
	s3 := s3test.Start(t)
	s3.MakeBucket("bodies")
	config := agenttest.File(t, fmt.Sprintf("stores:\n- {name: s3, endpoint: '%s', bucket: bodies, access_key_file: %s, secret_key_file: %s, insecure: true}\n",
		s3.Endpoint, s3.AccessKeyFile, s3.SecretKeyFile))

	s := newBucketSite(t)
	for _, a := range s.Agents {
		a.Env = append(a.Env, "FRAMEDB_CONFIG="+config)
	}
	s.createBucket("--copies 3 --store s3", "in store s3", "3/3")

	// After a full copy, the page is on the disk, and no read meets it.
	const name = "a-name-on-a-bad-page"
	_, err := s.open().Put(t.Context(), name, strings.NewReader("x"), objects.PutOptions{})
	agenttest.Must(t, err)
	active, standbys := s.roles()
	active.Framedb(fmt.Sprintf("bucket move %s --from %s --to %[2]s --wait 5m", instance, standbys[0].Name), 0)
	s.flipBit(standbys[0], "framedb_objects", name)
	active.Framedb("bucket check "+instance, 0, "replacing 1 bad file")
	s.awaitHealed("framedb_objects", name)

	stop := s.write()
	active, standbys = s.roles()
	active.KillServers()
	s.awaitPuts()
	stop()
	s.checkMembers(2)
	s.checkObjects(standbys[0])

	// Only the database knows the bodies, so the members must outlast them.
	standbys[0].Framedb("bucket remove "+instance+" --yes --wait 5m", 0)
	if keys, dir := s3.Keys("bodies", ""), memberDir(standbys[0]); len(keys) > 0 || dir != "" {
		t.Errorf("got the keys %v and the directory %q after the removal, want none", keys, dir)
	}
}

func TestBucketWithCopiesDoesAllThatABucketDoes(t *testing.T) {
	s := newBucketSite(t)
	backups := t.TempDir()
	config := agenttest.File(t, "backup_targets:\n- {name: disk, directory: "+backups+"}\n")
	for _, a := range s.Agents {
		a.Env = append(a.Env, "FRAMEDB_CONFIG="+config)
	}
	s.createBucket("--copies 3 --size 4Mi")
	a, b := s.Agents[0], s.Agents[1]

	file := agenttest.File(t, string(testkit.Noise("large", 1<<20)))
	a.Framedb("object put "+instance+"/files/a "+file, 0)
	b.Framedb("object cp "+instance+"/files/a "+instance+"/files/b", 0)
	a.Framedb("object put "+instance+"/full "+file, 0)
	if output, code := a.Execute(t.Context(), "object", "put", instance+"/beyond", file); code == 0 || !strings.Contains(output, "full") {
		t.Errorf("got %d and %q beyond the size, want a refusal", code, output)
	}
	a.Framedb("bucket update "+instance+" --size none", 0)

	b.Framedb("job run "+instance+"/files/ sizes -- wc -c", 0)
	a.Framedb("object cat "+instance+"/results/sizes/files/b", 0, "1048577")
	a.Framedb("job status "+instance+" sizes", 0, "read on their own node: 2 of 2")
	b.Framedb("bucket link "+instance+"/linked/ "+filepath.Dir(file), 0)
	a.AwaitOutput("object stat "+instance+"/linked/"+filepath.Base(file), 0)

	a.Framedb("backup init "+backups, 0)
	a.Framedb("backup create "+instance+" --name nightly", 0)
	a.Framedb("object rm "+instance+"/files/a", 0)
	b.Framedb("backup restore "+instance+" nightly", 0)
	a.Framedb("object put "+instance+"/brief "+agenttest.File(t, string(testkit.Noise("brief", 1<<20)))+" --ttl 1s", 0)

	outsider := s.Add("n4", "FRAMEDB_NODE_TAG=other")
	outsider.StartReady()
	outsider.AwaitOutput("object warm "+instance+"/files/ --node n4", 0, "2 MiB", "warm")
	a.Framedb("apply -f "+agenttest.File(t, "buckets: [{name: "+instance+", node_tag: site, copies: 3}]"), 0)

	// The three objects have the same bytes, and the expired one has others.
	for _, member := range s.Agents[:3] {
		agenttest.Must(t, testkit.TryEvery(time.Second, patience, func() error {
			if files, err := filesOn(member); err != nil || len(files) != 1 {
				return fmt.Errorf("%s: got %v and %v, want no file of the expired object", member.Name, files, err)
			}
			return nil
		}))
	}
	a.Framedb("bucket check "+instance+" --quick", 0, "on n1", "on n2", "on n3")
	a.AwaitStatus(0)
}
