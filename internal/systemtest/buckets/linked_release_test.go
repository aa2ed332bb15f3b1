package buckets

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/testkit/agenttest"
	"github.com/framedb/framedb/internal/testkit/apitest"
	"github.com/framedb/framedb/internal/testkit/linktest"
	"github.com/framedb/framedb/internal/testkit/mysqltest"
)

const readsLinkedFiles = `
import framedb
corpus = framedb.connect().objects("corpus")
for info, data in corpus.items("in/"):
    with corpus.open(info.key) as file, corpus.local(info.key) as path, open(path, "rb") as local:
        assert data == corpus.get(info.key) == file.read() == local.read()
    print(info.key, len(data))
`

// The release takes a stamp for a checksum. It must not call a linked file damaged for that.
func TestReleasedClientsReadLinkedFilesOrAskForARebuild(t *testing.T) {
	t.Parallel()
	tree, released := agenttest.Format6Release(t)

	origin := linktest.NewOrigin(t)
	origin.WriteAll(map[string]string{"empty": "", "large": strings.Repeat("l", 200_000), "small": "12345"})
	a := apitest.Start(t)
	a.Bucket("corpus", mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0"))
	a.Link("corpus", "in/", origin.Path)

	for _, c := range []struct {
		command []string
		want    string
	}{
		{[]string{released, "object", "get", "corpus/in/small"}, "rebuild it"},
		{[]string{released, "object", "get", "corpus/in/", "folder"}, "rebuild it"},
		{[]string{released, "object", "get", "corpus/in/empty", "file"}, "0 B  read"},
		{[]string{released, "object", "cp", "corpus/in/", "corpus/to/"}, "3 objects copied"},
		{[]string{"python3", "-B", "-c", readsLinkedFiles}, "in/empty 0\nin/large 200000\nin/small 5\n"},
	} {
		cmd := exec.CommandContext(t.Context(), c.command[0], c.command[1:]...)
		cmd.Dir = t.TempDir()
		cmd.Env = append(os.Environ(), "FRAMEDB_ADDR=unix://"+a.Socket, "PYTHONPATH="+filepath.Join(tree, "client/python/src"))

		out, err := cmd.CombinedOutput()
		if got := string(out); !strings.Contains(got, c.want) || strings.Contains(got, "damaged") || strings.Contains(got, "checksum") {
			t.Errorf("%q: got %v and %s, want %q", c.command[1:], err, got, c.want)
		}
	}
}
