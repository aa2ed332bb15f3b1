//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/lib/retry"
)

// sized returns the JSON fields of a small cluster with so many members.
func sized(members int) string {
	return fmt.Sprintf(`"replicas": %d, "quorum": %d, "max_memory": 67108864`, members, members/2+1)
}

// keepWriting puts objects into a cluster. check stops that, and reads each acknowledged object.
func keepWriting(t *testing.T, cluster string) (check func()) {
	t.Helper()
	pathOf := func(i int) string { return fmt.Sprintf("/v1/framedbs/%s/objects/written-%d", cluster, i) }
	mustAPI(t, "PUT", pathOf(0), cluster)
	acknowledged := []string{pathOf(0)}

	ctx, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	t.Cleanup(writing.Wait)
	writing.Go(func() {
		for i := 1; retry.Sleep(ctx, 200*time.Millisecond); i++ {
			if _, err := api("PUT", pathOf(i), cluster); err == nil {
				acknowledged = append(acknowledged, pathOf(i))
			}
		}
	})

	return func() {
		t.Helper()
		stop()
		writing.Wait()

		for _, path := range acknowledged {
			if got := string(mustAPI(t, "GET", path, "")); got != cluster {
				t.Fatalf("%s: got %q, want %q", path, got, cluster)
			}
		}
		t.Logf("%s has all %d acknowledged objects", cluster, len(acknowledged))
	}
}

// awaitNewPods waits until the owner has replaced all pods of a cluster, and the cluster is ready.
func awaitNewPods(t *testing.T, name string, members int, before map[string]bool) {
	t.Helper()
	elapsed := eventually(t, 8*time.Minute, "the pods of "+name+" are replaced", func() error {
		now := podUIDs(t, name)
		for uid := range now {
			if before[uid] {
				return errors.Join(errors.New("an old pod remains"), ready(name, members)())
			}
		}
		if len(now) != members {
			return errors.Join(fmt.Errorf("got %d pods, want %d", len(now), members), ready(name, members)())
		}
		return ready(name, members)()
	})
	t.Logf("%s: pods replaced in %v", name, elapsed.Round(time.Second))
}
