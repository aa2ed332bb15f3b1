package main

import (
	"cmp"
	"fmt"
	"strconv"
	"syscall"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// sweepTimeout bounds the wait for an expiry rule.
const sweepTimeout = time.Hour

// measureManyKeys shows how the calls on folders grow with a bucket.
func measureManyKeys(b *bench) {
	keys := b.scaled(cmp.Or(b.objects, manyObjects))

	for _, engine := range []wire.Engine{wire.EngineSQLite, wire.EngineMariaDB} {
		if name := fmt.Sprintf("%d keys, %s", keys, engine); !b.skips(name) {
			check(b.try(func(b *bench) { largeBucket{b.startFolderBucket(engine), name, keys}.measureAll() }))
		}
	}
}

// largeBucket has its keys in 100 folders of equal size, from large/0/0/0/ to large/1/4/9/.
type largeBucket struct {
	*folderSystem
	label string
	keys  int
}

func (l largeBucket) measureAll() {
	l.row("fill", l.keys, func() {
		for i := range 100 {
			l.fillFolder(numberedKeys(fmt.Sprintf("large/%d/%d/%d/", i/50, i/10%5, i%10), l.keys/100), 1)
		}
	})

	l.measureSmallResults()
	l.measureLargeResults()
}

// measureSmallResults has the calls whose cost must not depend on the bucket.
func (l largeBucket) measureSmallResults() {
	const few, repeats = 1000, 100

	l.row("list 10 subfolders", repeats, func() {
		for range repeats {
			l.want(10, l.countEntries("large/1/2/", "/"))
		}
	})

	l.fillFolder(numberedKeys("small/", few), 1)
	l.row("du of 1,000", few, func() { l.runCommand("object", "du", l.pathOf("small/")) })
	l.row("move 1,000 into the large folder", few, func() { l.runCommand("object", "mv", l.pathOf("small/"), l.pathOf("large/")) })

	keys := numberedKeys("large/", few)
	l.row("delete 1,000", few, func() { l.deleteObjects("", keys) })
}

func (l largeBucket) measureLargeResults() {
	l.row("list all", l.keys, func() { l.want(l.keys, l.countEntries("large/", "")) })
	l.row("du of all", l.keys, func() { l.runCommand("object", "du", l.pathOf("large/")) })
	l.row("watch the existing", l.keys, func() {
		l.runCommand("object", "watch", l.pathOf("large/"), "--existing", "--limit", strconv.Itoa(l.keys))
	})

	const starts = 20
	l.row("begin a later watch", starts, func() {
		for range starts {
			must(l.agent.api.WatchObjects(l.ctx, s3Bucket, "large/", client.WatchOptions{}))
		}
	})

	tenth := l.keys / 10
	l.row("move a tenth", tenth, func() { l.runCommand("object", "mv", l.pathOf("large/0/0/"), l.pathOf("large/1/moved/")) })
	l.row("delete four tenths", 4*tenth, func() { l.removeFolder("large/0/", nil) })
	l.row("expire six tenths", 6*tenth, l.expireAll)
}

func (l largeBucket) expireAll() {
	rules := wire.ExpiryRules{{Folder: "large/", AgeMS: wire.MinExpiryAge.Milliseconds()}}
	must(l.agent.api.UpdateBucket(l.ctx, s3Bucket, wire.UpdateBucket{Expire: rules}, timeout))

	for end := time.Now().Add(sweepTimeout); len(must(l.store.List(l.ctx, objects.ListOptions{Limit: 1})).Objects) > 0; {
		if !retry.Sleep(l.ctx, time.Second) || time.Now().After(end) {
			check(fmt.Errorf("the rule has left objects in the bucket with %s", l.label))
		}
	}
}

// row reports the CPU time for each of a call's items. The agent's peak is that of all calls so far.
func (l largeBucket) row(name string, items int, call func()) {
	l.lastCommand = nil
	cost := l.measure(call)
	cost.transfers = items

	_, peak := memoryMiB(l.agent.Pid)
	detail := fmt.Sprintf("%.1f s elapsed; peak memory: agent %.0f MiB", cost.elapsed.Seconds(), peak)
	if l.lastCommand != nil {
		detail += fmt.Sprintf(", command %d MiB", l.lastCommand.SysUsage().(*syscall.Rusage).Maxrss>>10)
	}
	l.report(l.label+": "+name, 1e3*cost.cpuMs(), "µs each", goal{}, detail)
}
