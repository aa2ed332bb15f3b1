package main

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// The folder flat has all its keys in one level, and tree has them in subfolders.
	flatFolder, treeFolder = "flat/", "tree/"
	// subfolderKeys is the number of keys in each subfolder, and of those that the glob selects.
	subfolderKeys = 100
	// changedSize is the size of the objects that are deleted or moved.
	changedSize = 4 << 10
	idleBuckets = 10
)

// folderRow is a call that each system makes with its own tool.
type folderRow struct {
	name  string
	goals engineGoals
	// reads is flatFolder or treeFolder, if the call needs one.
	reads string
	// consumes is the number of new objects that each call gets. Such a call is not repeated within a round.
	consumes int
	call     func(s *folderSystem, folder string, keys []string)
}

// engineGoals bound a row's CPU time.
type engineGoals struct{ mariaDB, sqlite float64 }

func (g engineGoals) of(s *folderSystem) goal {
	switch s.engine {
	case wire.EngineSQLite:
		return goal{upper: g.sqlite}
	case wire.EngineMariaDB:
		return goal{upper: g.mariaDB}
	}
	return goal{}
}

// folderComparison compares buckets with MinIO.
type folderComparison struct {
	*bench
	ours []*folderSystem
	peer *folderSystem
	// stored has the keys of flatFolder and treeFolder, once a row has needed them.
	stored map[string][]string
}

// measureFolders measures the calls on folders, and the puts whose cost depends on the engine.
func measureFolders(b *bench) {
	if !hasFolderPeer() {
		return
	}

	c := b.newFolderComparison(b.startMinIO(), b.startFolderBucket(wire.EngineMariaDB), b.startFolderBucket(wire.EngineSQLite))
	check(b.try(c.compareIdleMemory))
	c.compareCalls()
}

// hasFolderPeer reports whether MinIO and mc are installed, and says so if they are not.
func hasFolderPeer() bool {
	for _, program := range []string{"minio", "mc"} {
		if _, err := exec.LookPath(program); err != nil {
			fmt.Fprintf(os.Stderr, "bench: skipping the group: %s is not in PATH; conda-forge has the packages minio-server and minio-client\n", program)
			return false
		}
	}
	return true
}

func (b *bench) newFolderComparison(peer *s3System, ours ...*folderSystem) *folderComparison {
	return &folderComparison{bench: b, ours: ours, peer: &folderSystem{s3System: peer}, stored: map[string][]string{}}
}

func (c *folderComparison) compareCalls() {
	// MinIO scans its objects in the background, so the rows that need many come last.
	c.comparePuts()
	for _, row := range slices.Concat(c.changingRows(), c.readingRows()) {
		c.compareRow(row)
	}
}

func (c *folderComparison) systems() []*folderSystem { return append(slices.Clone(c.ours), c.peer) }

func (c *folderComparison) storedKeys() int { return c.scaled(100 * subfolderKeys) }

func (c *folderComparison) readingRows() []folderRow {
	keys := c.storedKeys()
	subfolders := keys / subfolderKeys

	return []folderRow{
		{name: fmt.Sprintf("list %d subfolders, Go", subfolders), goals: engineGoals{1.5, 0.6}, reads: treeFolder,
			call: func(s *folderSystem, folder string, _ []string) { s.want(subfolders, s.countEntries(folder, "/")) }},
		{name: fmt.Sprintf("list %d subfolders, fsspec", subfolders), goals: engineGoals{1, 0.5}, reads: treeFolder,
			call: func(s *folderSystem, folder string, _ []string) { s.want(subfolders, s.fsspec("ls", folder)) }},
		{name: "exists of a folder, fsspec", goals: engineGoals{0.6, 0.3}, reads: treeFolder,
			call: func(s *folderSystem, folder string, _ []string) { s.want(1, s.fsspec("exists", folder)) }},
		{name: fmt.Sprintf("glob %d of %d keys, fsspec", subfolderKeys, keys), goals: engineGoals{0.2, 0.2}, reads: flatFolder,
			call: func(s *folderSystem, folder string, _ []string) {
				s.want(subfolderKeys, s.fsspec("glob", folder+"00001*"))
			}},
		{name: fmt.Sprintf("fs.WalkDir of %d keys, Go", keys), goals: engineGoals{0.7, 0.55}, reads: treeFolder,
			call: func(s *folderSystem, folder string, _ []string) { s.want(keys, s.walk(folder)) }},
		{name: "fs.ReadFile, Go", goals: engineGoals{0.35, 0.2}, reads: flatFolder, call: onSomeKeys((*folderSystem).readFile)},
		{name: "one stat, Go", goals: engineGoals{0.4, 0.3}, reads: flatFolder, call: onSomeKeys((*folderSystem).stat)},
	}
}

func (c *folderComparison) changingRows() []folderRow {
	many := c.scaled(1000)

	return []folderRow{
		{name: fmt.Sprintf("delete %d, command", many), goals: engineGoals{0.25, 0.2}, consumes: many, call: (*folderSystem).removeFolder},
		{name: fmt.Sprintf("delete %d, S3", many), goals: engineGoals{0.35, 0.3}, consumes: many, call: (*folderSystem).deleteObjects},
		{name: fmt.Sprintf("move %d, command", many), goals: engineGoals{0.3, 0.3}, consumes: many, call: (*folderSystem).moveFolder},
		{name: "one delete, Go", goals: engineGoals{0.8, 0.5}, consumes: min(many, subfolderKeys), call: onSomeKeys((*folderSystem).deleteOne)},
	}
}

// onSomeKeys makes a call for each of up to 100 keys, which are spread over the folder.
func onSomeKeys(call func(*folderSystem, string) error) func(*folderSystem, string, []string) {
	return func(s *folderSystem, _ string, keys []string) {
		for some := range slices.Chunk(keys, max(len(keys)/subfolderKeys, 1)) {
			check(call(s, some[0]))
		}
	}
}

// numberedKeys returns n keys. Those of treeFolder lie in subfolders.
func numberedKeys(folder string, n int) (keys []string) {
	for i := range n {
		if folder == treeFolder {
			keys = append(keys, fmt.Sprintf("%s%05d/%02d", folder, i/subfolderKeys, i%subfolderKeys))
		} else {
			keys = append(keys, fmt.Sprintf("%s%07d", folder, i))
		}
	}
	return keys
}

func folderRowName(name string, s *folderSystem) string { return "folders: " + name + ", " + s.name }

func (c *folderComparison) skipsRow(name string) bool {
	return !slices.ContainsFunc(c.ours, func(s *folderSystem) bool { return !c.skips(folderRowName(name, s)) })
}

func (c *folderComparison) compareRow(row folderRow) {
	if c.skipsRow(row.name) {
		return
	}
	if row.reads != "" && c.stored[row.reads] == nil {
		c.stored[row.reads] = numberedKeys(row.reads, c.storedKeys())
		for _, s := range c.systems() {
			s.fillFolder(c.stored[row.reads], 1)
		}
	}

	c.takeTurns(row.name, row.goals, func(s *folderSystem) callCost {
		if row.consumes > 0 {
			return s.measureChange(row)
		}
		return s.measureRepeated(func() { row.call(s, row.reads, c.stored[row.reads]) })
	})
}

// takeTurns gives each system one turn in each round, and adds a row for each bucket.
func (c *folderComparison) takeTurns(name string, goals engineGoals, turn func(*folderSystem) callCost) {
	systems, measured := c.systems(), map[*folderSystem][]callCost{}
	for round := range c.rounds {
		for i := range systems {
			s := systems[(round+i)%len(systems)]
			measured[s] = append(measured[s], turn(s))
			check(c.ctx.Err())
		}
	}

	for _, s := range c.ours {
		c.reportAgainst(folderRowName(name, s), goals.of(s), measured[s], c.peer.name, measured[c.peer])
	}
}

// measureChange also checks that the call has emptied its folder.
func (s *folderSystem) measureChange(row folderRow) callCost {
	folder := fmt.Sprintf("changed-%d/", s.next())
	keys := numberedKeys(folder, row.consumes)
	s.fillFolder(keys, changedSize)

	cost := s.measure(func() { row.call(s, folder, keys) })
	s.want(0, s.countEntries(folder, ""))
	return cost
}

// measureRepeated repeats a call for one slot, after a call that does not count.
func (s *folderSystem) measureRepeated(call func()) (total callCost) {
	call()
	for total.elapsed < s.slot {
		total.add(s.measure(call))
	}
	return total
}

// comparePuts gives MinIO a lean client, which costs less than minio-go.
func (c *folderComparison) comparePuts() {
	sizes := c.s3Sizes()
	inGo := func(s *folderSystem) *objectWay { return s.putWay(s.putInGo) }
	overHTTP := func(s *folderSystem) *objectWay { return s.putWay(s.putOverHTTP) }
	inParts := func(s *folderSystem) *objectWay { return s.putWay(s.putParts) }

	for _, put := range []struct {
		size, objects int
		how           string
		way           func(*folderSystem) *objectWay
		goals         engineGoals
	}{
		{4 << 10, 200, "Go", inGo, engineGoals{0.6, 0.5}},
		{100 << 10, 200, "Go", inGo, engineGoals{0.8, 0.6}},
		{200 << 10, 200, "Go", inGo, engineGoals{0.9, 0.7}},
		{1 << 20, 50, "Go", inGo, engineGoals{0.75, 0.6}},
		{sizes.multipart, 1, "S3 in parts", inParts, engineGoals{1.2, 1.2}},
		{sizes.large, 1, "HTTP", overHTTP, engineGoals{1, 1}},
	} {
		name := fmt.Sprintf("put %s, %s", sizeName(put.size), put.how)
		if c.skipsRow(name) {
			continue
		}

		load := objectLoad{Size: put.size, Objects: max(c.scaled(put.objects), 1), Clients: 1}
		c.takeTurns(name, put.goals, func(s *folderSystem) callCost {
			if put.size >= smallestFile {
				s.ageOnce()
			}
			s.conn = must(dialHTTP("tcp", s.client.EndpointURL().Host))
			defer s.conn.Close()

			return c.measureTurn(c.withTouchedMemory(put.way(s)), load, []string{callPut})[callPut]
		})
	}
}

// compareIdleMemory has agents of its own, whose buckets would add idle CPU time to the other rows.
func (c *folderComparison) compareIdleMemory(b *bench) {
	name := fmt.Sprintf("memory of %d idle buckets", idleBuckets)
	if c.skipsRow(name) {
		return
	}

	ours := []*folderSystem{b.startFolderBucket(wire.EngineMariaDB), b.startFolderBucket(wire.EngineSQLite)}
	peer := b.startMinIO()
	for i := 1; i < idleBuckets; i++ {
		id := fmt.Sprint("idle-", i)
		check(peer.client.MakeBucket(b.ctx, id, minio.MakeBucketOptions{}))
		for _, s := range ours {
			b.createBucketOn(s.agent, wire.FrameDBID(id), s.engine)
		}
	}
	retry.Sleep(b.ctx, b.idle)

	for _, s := range ours {
		used := proportionalMiB(append(s.agent.serverPIDs("mariadbd"), s.agent.Pid)...)
		b.report(folderRowName(name, s), used, "MiB", engineGoals{sqlite: 60}.of(s), fmt.Sprintf("MinIO: %.0f MiB", proportionalMiB(peer.pids...)))
	}
}

// The following calls use FrameDB's own tool on a bucket, and its counterpart on MinIO.

func (s *folderSystem) countEntries(folder, delimiter string) (n int) {
	if s.isPeer() {
		for entry := range s.client.Client.ListObjectsIter(s.ctx, s.bucket, minio.ListObjectsOptions{Prefix: folder, Recursive: delimiter == ""}) {
			n += must(1, entry.Err)
		}
		return n
	}

	for _, err := range s.store.All(s.ctx, objects.ListOptions{Prefix: folder, Delimiter: delimiter}) {
		n += must(1, err)
	}
	return n
}

// walk counts the files below a folder. minio-go has no fs.FS, so it lists them.
func (s *folderSystem) walk(folder string) (files int) {
	if s.isPeer() {
		return s.countEntries(folder, "")
	}

	check(fs.WalkDir(s.store.FS(s.ctx), strings.TrimSuffix(folder, "/"), func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files++
		}
		return err
	}))
	return files
}

func (s *folderSystem) readFile(key string) error {
	if s.isPeer() {
		return s.get(key, "", 1)
	}
	return errOf(fs.ReadFile(s.store.FS(s.ctx), key))
}

func (s *folderSystem) stat(key string) error {
	if s.isPeer() {
		return errOf(s.client.StatObject(s.ctx, s.bucket, key, minio.StatObjectOptions{}))
	}
	return errOf(s.store.Stat(s.ctx, objects.Key(key)))
}

func (s *folderSystem) deleteOne(key string) error {
	if s.isPeer() {
		return s.delete(key)
	}
	return s.store.Delete(s.ctx, objects.Key(key), objects.Condition{})
}

func (s *folderSystem) removeFolder(folder string, _ []string) {
	if s.isPeer() {
		s.runCommand("rm", "--recursive", "--force", s.pathOf(folder))
	} else {
		s.runCommand("object", "rm", "-r", s.pathOf(folder))
	}
}

func (s *folderSystem) moveFolder(folder string, _ []string) {
	if s.isPeer() {
		s.runCommand("mv", "--recursive", s.pathOf(folder), s.pathOf("moved/"+folder))
	} else {
		s.runCommand("object", "mv", s.pathOf(folder), s.pathOf("moved/"+folder))
	}
}

// deleteObjects sends S3's DeleteObjects to either system.
func (s *folderSystem) deleteObjects(_ string, keys []string) {
	doomed := make(chan minio.ObjectInfo, len(keys))
	for _, key := range keys {
		doomed <- minio.ObjectInfo{Key: key}
	}
	close(doomed)

	for failed := range s.client.RemoveObjects(s.ctx, s.bucket, doomed, minio.RemoveObjectsOptions{}) {
		check(failed.Err)
	}
}
