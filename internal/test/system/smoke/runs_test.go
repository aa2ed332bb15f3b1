package smoke

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestRunDeliversAFolderOnceAndEnds(t *testing.T) {
	t.Parallel()
	p, folder := agenttest.NewPipeline(t), t.TempDir()
	want := []string{"a", "b", "c"}
	for _, name := range want {
		agenttest.Must(t, os.WriteFile(filepath.Join(folder, name), []byte(name), 0o600))
	}

	ctx, cancel := context.WithTimeout(t.Context(), testkit.PollTimeout)
	defer cancel()
	consumer := p.Consume(ctx, client.Consume{Group: "reader", UntilEnd: true})

	ingest := fmt.Sprintf("ingest --source cam-1 --wait-for reader --format data --resume %s/progress.json %s", t.TempDir(), folder)
	var writer sync.WaitGroup
	writer.Go(func() {
		if err := p.TryFramedb(ctx, ingest, 0); err != nil {
			t.Error(err)
		}
	})

	var got []string
	for frame, err := range consumer.All() {
		if err != nil {
			t.Error(err)
			break
		}
		got = append(got, string(frame.Data))
	}
	writer.Wait()

	if !slices.Equal(got, want) {
		t.Errorf("got the files %q, want %q", got, want)
	}
	p.Framedb(ingest, 0, "all files are finished")
}
