package buckets

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

// threeNodes has the bucket corpus on home. home and gpu have the tag site, and the cache of tiny holds one object.
type threeNodes struct {
	*testing.T
	home, gpu, tiny *agenttest.Agent
}

func TestObjectCommandsOnThreeNodes(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 1, "FRAMEDB_NODE_TAG=site")
	d.StartReady()
	n := threeNodes{t, d.Agents[0], d.Add("gpu"), d.Add("tiny", "FRAMEDB_NODE_TAG=edge", fmt.Sprint("FRAMEDB_OBJECT_CACHE=", 3*noiseSize/2))}
	n.gpu.StartReady()
	n.tiny.StartReady()

	n.home.Framedb("bucket create corpus", 0)
	n.home.Framedb("bucket create video --node-tag site --each-node", 0)
	agenttest.Must(t, d.CatchUp())

	n.checkMetadataChange()
	n.checkWarming()
	n.checkWarmingRefusals()
	n.checkOwnMember()
	n.checkMoves()

	n.gpu.PowerOff()
	n.home.Framedb("object warm corpus/llm/ --node-tag site", 5, "gpu 0 0 B 0 B incomplete", "n1 2", "missing on 1 of 2 nodes")
	n.home.Framedb("object ls video/", 5, "video-n1 clip", "the list lacks video-gpu")
}

// checkMetadataChange asks another node than that of the file.
func (n threeNodes) checkMetadataChange() {
	agenttest.Must(n, putCorpus(n.gpu, "clip", noiseSize))
	before, err := os.Stat(buckettest.Bodies(n, n.home.BodiesDir())[0])
	agenttest.Must(n, err)

	_, _, err = n.gpu.Request(http.MethodPut, corpusObjects+"clip", http.Header{wire.HeaderCopySource: {"corpus/clip"}}, nil)
	agenttest.Must(n, err)
	agenttest.Must(n, checkCorpus(n.gpu, "clip", noiseSize))

	for _, path := range buckettest.Bodies(n, n.home.BodiesDir()) {
		if now, err := os.Stat(path); err == nil && !os.SameFile(before, now) { // the sweep may have taken the former name
			n.Errorf("got the further file %s, want a second name of the first", path)
		}
	}
}

const warmsInPython = `
import framedb
corpus = framedb.connect().objects("corpus")
print([(n.node, n.objects, n.fetched_bytes, n.small) for n in corpus.warm("llm/")])
try:
    corpus.warm("llm/", node_tag="edge")
except framedb.UnavailableError as e:
    print("tiny: " in str(e), "object_cache" in str(e))
`

func (n threeNodes) checkWarming() {
	for key, size := range map[string]int{"llm/a": noiseSize, "llm/b": noiseSize, "llm/config": 10, "llm2": noiseSize} {
		agenttest.Must(n, putCorpus(n.home, key, size))
	}

	// Any agent can ask the others.
	n.tiny.Framedb("object warm corpus/llm/ --node-tag site -o json", 0, fmt.Sprint(`"fetched_bytes": `, 2*noiseSize), `"fetched_bytes": 0`)
	n.gpu.Framedb("object warm corpus/llm/", 0, "gpu 2", "0 B warm", "not cached: 1 object")
	agenttest.Must(n, checkCorpus(n.gpu, "llm/a", noiseSize))
	wantCacheCounts(n.gpu, "3", "2")
	wantCacheCounts(n.home, "0", "0")

	n.tiny.Framedb("object warm corpus/llm/", 5, "tiny: the objects take", "object_cache")
	n.home.Framedb("object warm corpus/llm/a --node tiny", 0, "tiny 1", "warm")
	wantCacheCounts(n.tiny, "0", "1")

	out, err := agenttest.Output(n.gpu.Python(n.Context(), warmsInPython))
	if want := "[('gpu', 2, 0, 1)]\nTrue True\n"; string(out) != want {
		n.Errorf("Python printed %q and %v, want %q", out, err, want)
	}
}

func (n threeNodes) checkWarmingRefusals() {
	n.gpu.Framedb("object warm corpus/llm", 3, "end a folder with a slash")
	n.gpu.Framedb("object warm corpus/none/ --node-tag site", 3, "no object or folder")
	n.gpu.Framedb("object warm corpus/llm/ --node-tag cpu", 3, "no node has the tag")
	n.gpu.Framedb("object warm corpus/llm/ --node cpu", 3, `node "cpu" is unknown`)
	n.gpu.Framedb("object warm corpus/llm/ --node gpu --node-tag site", 2, "give one of them")
	n.gpu.Framedb("object warm video/llm/", 2, "a set of buckets", "name the member to warm, such as video-")

	// A prefetch hides the failure of its fetch.
	const size = noiseSize + 1
	agenttest.Must(n, putCorpus(n.home, "damaged", size))
	for _, path := range buckettest.Bodies(n, n.home.BodiesDir()) {
		if info, err := os.Stat(path); err == nil && info.Size() == size {
			buckettest.FlipBit(n, path)
		}
	}
	n.gpu.Framedb("object warm corpus/damaged", 5, `gpu: 1 missing, such as "damaged"`)
}

const producesInPython = `
import framedb
video = framedb.connect().objects("video", local=True)
video.put("python", b"1")
print(video.id)
`

func (n threeNodes) checkOwnMember() {
	file := filepath.Join(n.TempDir(), "clip")
	agenttest.Must(n, os.WriteFile(file, []byte("frames"), 0o600))

	n.gpu.Framedb("object put video/clip "+file, 2, "--local")
	n.gpu.Framedb("object put video/clip "+file+" --local", 0, "video-gpu/clip")
	n.home.Framedb("object cp "+file+" video/ --local", 0, "video-n1/clip")
	n.gpu.Framedb("object cp video/clip corpus/of-gpu --local", 0, "corpus/of-gpu")
	n.gpu.Framedb("object cat video/clip --local", 0, "frames")
	n.gpu.Framedb("object cat corpus/of-gpu --local", 2, "not a set")
	n.tiny.Framedb("object cat video/clip --local", 3, "no member on node tiny")

	if out, err := agenttest.Output(n.gpu.Python(n.Context(), producesInPython)); string(out) != "video-gpu\n" {
		n.Errorf("Python printed %q and %v, want the member of gpu", out, err)
	}
	n.tiny.Framedb("object ls video/", 0, "video-gpu clip", "video-gpu python", "video-n1 clip")

	n.home.Framedb("cluster create hot --node-tag edge --each-node --replicas 1 --quorum 1", 0)
	n.tiny.AwaitOutput("object put hot/clip "+file, 3, "--local")
	n.tiny.AwaitOutput("object put hot/clip "+file+" --local", 0, "hot-tiny/clip")
	n.home.Framedb("object ls hot/", 0, "hot-tiny clip")
}

func (n threeNodes) checkMoves() {
	store, err := n.gpu.Client().Objects(n.Context(), "corpus")
	agenttest.Must(n, err)
	data := testkit.Noise("moved", noiseSize)
	_, err = store.Put(n.Context(), "old/a", bytes.NewReader(data), objects.PutOptions{ContentType: "video/mp4"})
	agenttest.Must(n, err)
	_, err = store.Put(n.Context(), "old/b/c", strings.NewReader("c"), objects.PutOptions{})
	agenttest.Must(n, err)

	n.gpu.Framedb("object mv corpus/old/a corpus/clip --if-absent", 4)
	n.gpu.Framedb("object mv corpus/old/ hot-tiny/new/", 0, "2 objects moved")
	n.gpu.Framedb("object mv corpus/old/ hot-tiny/new/", 3, "no object")
	n.tiny.Framedb("object mv hot/new/a corpus/ --local", 0, "corpus/a")
	n.tiny.Framedb("object stat hot-tiny/new/a", 3)
	n.tiny.Framedb("object stat hot-tiny/new/b/c", 0)

	if got, info, err := store.ReadAll(n.Context(), "a", noiseSize); !bytes.Equal(got, data) || info.ContentType != "video/mp4" {
		n.Errorf("got %d bytes with %+v and %v, want the object with its type", len(got), info, err)
	}
}
