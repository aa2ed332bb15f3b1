package buckets

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

// One agent serves all cases, because its start takes longer than they do.
func TestBucketNamesWhatFails(t *testing.T) {
	t.Parallel()
	s3 := s3test.Start(t)
	s3.MakeBucket("backups")
	s3.MakeBucket("bodies")
	store := s3.Proxy()
	origin := linktest.NewOrigin(t)
	origin.Write("file", "linked")

	config := filepath.Join(t.TempDir(), "agent.yaml")
	const target = "[{name: s3, endpoint: %q, bucket: %s, insecure: true, access_key_file: %q, secret_key_file: %q}]\n"
	text := fmt.Sprintf("backup_targets: "+target, s3.Endpoint, "backups", s3.AccessKeyFile, s3.SecretKeyFile) +
		fmt.Sprintf("stores: "+target, store.Endpoint, "bodies", s3.AccessKeyFile, s3.SecretKeyFile)
	agenttest.Must(t, os.WriteFile(config, []byte(text), 0o600))

	a := agenttest.New(t)
	a.Env = append(a.Env, "FRAMEDB_CONFIG="+config, "FRAMEDB_ORIGINS="+origin.Path)
	a.StartReady()

	files := t.TempDir()
	for _, name := range []string{"a", "b", "c"} {
		agenttest.Must(t, os.WriteFile(filepath.Join(files, name), []byte("text of "+name), 0o600))
	}
	a.Framedb("bucket link corpus/in/ "+origin.Path, 0)
	a.Framedb("object put corpus/own/ "+files, 0)

	t.Log("backups leave a link out")
	a.Framedb("backup create corpus --name one", 0, `1 skipped, the first is "in/"`, "the files of 1 link are not in the backup")
	a.Framedb("backup create corpus --key in/file", 2, "is in the link")
	a.Framedb("bucket update corpus --backup @daily --backup-target s3", 0)
	testkit.Eventually(t, func() error {
		planned := s3.Keys("backups", "/backups/planned.")
		if len(planned) == 0 {
			return errors.New("no scheduled backup yet")
		}
		return agenttest.ContainsAll(string(s3.Read("backups", planned[0])), `"objects": 3`, `"key": "in/"`)
	})

	t.Log("a restore names rotten pieces")
	pack := objects.SumOf([]byte("text of atext of btext of c")).String()
	s3.Write("backups", s3.Keys("backups", pack[2:])[0], []byte("text of ?text of ?text of c"))
	a.Framedb("bucket create copy --store s3", 0)
	a.Framedb("backup verify corpus one", 1, "damaged: own/a", "damaged: own/b")
	a.Framedb("backup restore corpus one --to copy", 1, "1 object restored", "2 lost", "lost: own/a", "lost: own/b")
	a.Framedb("backup create corpus --name two", 0, "27 B uploaded")
	a.Framedb("backup restore corpus two --to copy", 0, "2 objects restored")

	t.Log("a store takes no bodies")
	store.Fail(func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodPut {
			s3test.Refuse(w, http.StatusForbidden, "AccessDenied", "")
		}
		return r.Method == http.MethodPut
	})
	a.Request(http.MethodPut, "/v1/framedbs/copy/objects/large", nil, strings.NewReader(string(make([]byte, 200<<10))))
	a.AwaitStatus(6, "bucket copy refuses large objects")

	store.Fail(nil)
	a.AwaitStatus(0)
}
