package buckets

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
)

func TestUnreadableObjectFailsByNameOnAnotherNode(t *testing.T) {
	t.Parallel()
	origin := linktest.NewOrigin(t)
	for i := range 10 { // enough for a tar
		origin.Write(fmt.Sprint(i), "text")
	}

	d := agenttest.NewDeployment(t, 1, "FRAMEDB_ORIGINS="+origin.Path)
	home := d.Agents[0]
	d.StartReady()
	home.Framedb("bucket link corpus/in/linked/ "+origin.Path, 0)
	other := d.Add("other")
	other.StartReady()

	large := agenttest.File(t, string(testkit.Noise("large", noiseSize)))
	home.Framedb("object put corpus/in/bad "+large, 0)
	body := buckettest.Bodies(t, home.Dir)[0]
	home.Framedb("object put corpus/in/good "+large, 0)

	// Not even root can open a link to itself.
	agenttest.Must(t, errors.Join(os.Rename(body, body+".aside"), os.Symlink(body, body)))
	repair := origin.Refuse("3")

	other.Framedb("job run corpus/in/ size -- wc -c", 1, `"in/bad": `, `"in/linked/3": `, "cannot be read")
	other.AwaitStatus(6, `object "in/bad" of bucket corpus cannot be read`, `object "in/linked/3" of the link "corpus/in/linked/" cannot be read`)
	other.Framedb("bucket check corpus", 1, "in/bad")

	dir := t.TempDir()
	other.Framedb("object get corpus/in/ "+dir, 1, `"in/bad" cannot be read`, `"in/linked/3" cannot be read`)
	if got, _ := filepath.Glob(filepath.Join(dir, "linked", "[0-9]")); len(got) != 9 {
		t.Errorf("got the files %q, want all but one", got)
	}

	repair()
	agenttest.Must(t, os.Rename(body+".aside", body))
	other.Framedb("job run corpus/in/ size -- wc -c", 0)
	other.AwaitStatus(0)
}
