package upgrades

import (
	"bytes"
	"fmt"
	"net/http"
	"path/filepath"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// objectSizes has an object of each shape: a row, a file, and several chunks or slices.
var objectSizes = map[string]int{"empty": 0, "small": 100, "medium": 200_000, "large": 2_500_000}

// expiring names the object that has a TTL.
const expiring = "medium"

// putObjects stores an object of each size below a folder. The bytes follow from the key.
func (s *site) putObjects(id, folder string) {
	s.T.Helper()
	for name, size := range objectSizes {
		key := folder + name
		header := http.Header{"Content-Type": {"application/x-noise"}, wire.HeaderMetaPrefix + "Name": {name}}
		if name == expiring {
			header.Set(wire.HeaderTTL, "24h")
		}

		testkit.Until(s.T, "a put into "+id, func() error {
			_, _, err := s.first.Request(http.MethodPut, "/v1/framedbs/"+id+"/objects/"+key, header, bytes.NewReader(testkit.Noise(key, size)))
			return err
		})
	}
}

// wantObjects lists and reads what putObjects has stored.
func (s *site) wantObjects(id, folder string) {
	s.T.Helper()
	for name, size := range objectSizes {
		key := folder + name
		data, info := s.readObject(id, key)
		if !bytes.Equal(data, testkit.Noise(key, size)) {
			s.T.Errorf("%s/%s: got %d other bytes, want the %d that were put", id, key, len(data), size)
		}

		left := time.Until(info.Expires)
		expires := left > 12*time.Hour && left < 25*time.Hour
		if info.ContentType != "application/x-noise" || info.User["name"] != name || expires != (name == expiring) {
			s.T.Errorf("%s/%s: got %+v, want the attributes that were put", id, key, info)
		}
		s.run("object ls "+id+"/"+folder, name)
	}
}

// readObject waits for an instance that starts.
func (s *site) readObject(id, key string) (data []byte, info objects.Info) {
	s.T.Helper()
	api := s.first.Client()
	defer api.Close()

	testkit.Until(s.T, "a get of "+id+"/"+key, func() error {
		store, err := api.Objects(s.T.Context(), wire.FrameDBID(id))
		if err != nil {
			return err
		}
		defer store.Close()

		data, info, err = store.ReadAll(s.T.Context(), objects.Key(key), 1<<30)
		return err
	})
	return data, info
}

// storeObjects fills an instance, which must also take new objects after the upgrade.
func (s *site) storeObjects(id string) (read func()) {
	s.putObjects(id, id+"/")

	return func() {
		s.wantObjects(id, id+"/")
		s.putObjects(id, "later/")
		s.wantObjects(id, "later/")
	}
}

func storeClusters(s *site) (read func()) {
	s.change("cluster create memory --node-tag kept --replicas 1 --quorum 1")
	s.change("cluster create durable --node-tag rebooted --replicas 2 --quorum 2 --backup")

	// The first formats know only the IDs of members.
	s.putObjects("memory-redis-node-0", "memory/")
	s.putObjects("durable-redis-node-0", "durable/")

	return func() {
		for _, name := range []string{"memory", "durable"} {
			testkit.Eventually(s.T, func() error { return s.first.CheckPhase(name, "ready") })
			s.wantObjects(name, name+"/")
		}
	}
}

func storeInstance(s *site) (read func()) {
	s.change("storage create rows --node-tag kept")
	return s.storeObjects("rows")
}

func storeBackups(s *site) (read func()) {
	s.run("backup create rows --name released")
	s.run("backup create durable-redis-node-0 --name released")

	return func() {
		s.wantBackup("rows", "rows/")
		s.wantBackup("durable-redis-node-0", "durable/")
	}
}

// wantBackup restores a folder that has been deleted.
func (s *site) wantBackup(id, folder string) {
	s.T.Helper()
	s.run("backup verify " + id + " released")
	s.run("object rm --recursive " + id + "/" + folder)
	s.first.Framedb("object stat "+id+"/"+folder+"small", 3)

	s.run("backup restore " + id + " released")
	s.wantObjects(id, folder)
}

func storeBucket(s *site) (read func()) {
	s.change("bucket create corpus --size 1Gi --node-tag rebooted")
	readObjects := s.storeObjects("corpus")
	s.run("backup create corpus --name released")

	return func() {
		readObjects()
		s.run("bucket list", "corpus", "1Gi")
		s.run("object watch corpus --existing --limit 1 -o json", `"cursor"`)
		s.wantBackup("corpus", "corpus/")
	}
}

// removeBucket checks that today's agent takes the release's folder for its own.
func (s *site) removeBucket() {
	if s.format < 6 {
		return
	}

	s.run("bucket remove corpus --yes")
	testkit.Eventually(s.T, func() error {
		if left, _ := filepath.Glob(filepath.Join(s.second.BodiesDir(), "corpus.*")); len(left) > 0 {
			return fmt.Errorf("got %q, want no folder", left)
		}
		return nil
	})
}

func storeLink(s *site) (read func()) {
	files := map[string][]byte{}
	for name, size := range objectSizes {
		files[name] = testkit.Noise("linked "+name, size)
		s.origin.Write(name, string(files[name]))
	}

	s.change(fmt.Sprintf("bucket link corpus/linked/ %s --node %s", s.origin.Path, s.second.Name))
	const job = "job run corpus/linked/ linked -- wc -c"
	s.run(job, "linked 4 0 0 4")

	return func() {
		for name, want := range files {
			if got, _ := s.readObject("corpus", "linked/"+name); !bytes.Equal(got, want) {
				s.T.Errorf("%s: got %d other bytes, want the %d of the file", name, len(got), len(want))
			}
		}

		// Only the new file needs a call.
		s.origin.Write("later", "text")
		s.run(job, "linked 5 0 0 1")
	}
}

func storeResults(s *site) (read func()) {
	s.putObjects("corpus", "inputs/")
	const job = "job run corpus/inputs/ sizes --content-type application/json -- wc -c"
	s.run(job, "sizes 4 0 0 4")

	return func() {
		for name, size := range objectSizes {
			s.await("job results corpus sizes", fmt.Sprintf(`{"key":"inputs/%s","value":%d}`, name, size))
		}
		s.run(job, "sizes 4 0 0 0")
	}
}

// storeCheckpoints lets each run make one call. No run may warn, or repeat the call of another.
func storeCheckpoints(s *site) (read func()) {
	putInputs := func(bucket string) {
		for _, name := range []string{"a", "b", "c", "d"} {
			s.run("object put " + bucket + "/files/" + name + " " + s.file([]byte(name)))
		}
		s.run("object put " + bucket + "/rows/a.csv " + s.file([]byte("n,m\n1,1\n2,2\n3,3\n4,4\n")))
	}
	putInputs("corpus")

	jobs := []string{"files"}
	if s.format >= 11 {
		jobs = append(jobs, "rows")
	}

	directory := s.T.TempDir()
	run := func(tree, bucket, who, want string) {
		s.T.Helper()
		for _, job := range jobs {
			if got := s.python(tree, "testdata/checkpoints.py", bucket, job, directory, who); got != want {
				s.T.Fatalf("%s, %s: got the answers %q, want %q", job, who, got, want)
			}
		}
	}
	run(s.tree, "corpus", "old", "old")

	return func() {
		run(today, "corpus", "new", "old new")

		// In another bucket, only the directory has the answers.
		s.change("bucket create copy --node-tag kept")
		putInputs("copy")
		run(today, "copy", "moved", "old new moved")

		if s.format == agenttest.LatestFormat {
			run(s.tree, "corpus", "back", "old new moved back")
		}
	}
}

// today is the source tree under test.
const today = "../../../.."
