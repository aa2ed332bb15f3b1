package copies

import (
	"os"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

func TestBucketWithOneCopyMovesUnderWrites(t *testing.T) {
	t.Parallel()
	s := newBucketSite(t)
	s.createBucket("--node n1")
	from, to := s.Agents[0], s.Agents[1]
	stop := s.write()

	const move = "bucket move " + instance
	from.Framedb("node drain n1", 0, "framedb "+move+" --to NEW")
	from.Framedb(move, 2, "give the node")
	from.Framedb(move+" --to n9", 4, "unknown or down")

	// An older copy may have files that the bucket has lost.
	older := to.BodiesDir() + folderOf(from)[len(from.BodiesDir()):]
	agenttest.Must(t, os.MkdirAll(older+"/00", 0o700))
	from.Framedb(move+" --to n2", 4, "has the folder "+older+" already")
	agenttest.Must(t, os.RemoveAll(older))

	from.Framedb(move+" --to n2 --wait 5m", 0, "is on node n2: ready")
	s.awaitPuts()
	s.wantNoFailure(stop)
	s.checkObjects(from)
	if folder, pids := folderOf(from), from.PIDs("mariadbd"); folder != "" || len(pids) > 0 {
		t.Errorf("got the folder %q and the servers %v on the old node, want none", folder, pids)
	}

	// The old folder outlasts a check that finds damage.
	buckettest.FlipBit(t, buckettest.Bodies(t, folderOf(to))[0])
	to.Framedb(move+" --to n3 --wait 5m", 0, "is on node n3")
	to.AwaitStatus(6, "is damaged", "is a copy of bucket "+instance+", which is on node n3")
}
