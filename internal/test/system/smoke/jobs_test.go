package smoke

import (
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestJobRunsACommandOnce(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t)
	a.Framedb("bucket create corpus", 0)
	a.Framedb("object put corpus/docs/a.txt "+agenttest.File(t, "three short words"), 0)

	a.Framedb("job run corpus/docs/ words --content-type application/json -- wc -w", 0, "words 1 0 0 1")
	a.Framedb("job run corpus/docs/ words --keep-results -- false", 0, "words 1 0 0 0")
	a.Framedb("job results corpus words", 0, `{"key":"docs/a.txt","value":3}`)
}
