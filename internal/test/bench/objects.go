package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/objects"
)

// objectsBench holds the connections of FrameDB and of its peer to one database.
type objectsBench struct {
	*bench
	objects *objects.Store
	peer    *plainSQL
}

func measureObjects(b *bench) {
	socket, db := b.startDatabase()
	o := objectsBench{bench: b, objects: b.openObjects(socket)}
	must(o.objects.Exists(b.ctx, "o")) // creates the tables
	o.peer = newPlainSQL(db)
	o.compareSmallPuts()
	o.compareSize(1<<10, b.rounds, 0, 1.25)
	o.compareSize(1<<20, b.rounds, 1.11, 1.11)
	o.compareSize(256<<20, min(b.rounds, 7), 1.11, 1.11)
	o.compareParallel()
	if name := "client's peak memory for 2 GiB"; !b.skips(name) {
		for _, verb := range []string{"put", "get"} {
			peak := must(child("transfer", socket, verb).Output())
			b.report(name+", "+verb, must(strconv.ParseFloat(string(peak), 64)), "MiB", goal{upper: 64})
		}
	}
}

func (o objectsBench) compareSize(size, rounds int, putGoal, getGoal float64) {
	data, length := newData(size), int64(size)
	c := comparison{
		name: "put an object of " + sizeName(size), peer: "go-sql-driver/mysql", goal: putGoal, bytes: size, rounds: rounds, before: o.freeReplaced,
		ours: o.serial(1, func() error {
			return errOf(o.objects.Put(o.ctx, "o", bytes.NewReader(data), objects.PutOptions{Size: &length}))
		}),
		theirs: o.serial(1, func() error { return o.peer.put(o.ctx, data) }),
	}
	o.compare(c)
	if c.name = "get an object of " + sizeName(size); o.skips(c.name) {
		return
	}
	c.ours(0) // stores the object even if -match skipped the put
	c.theirs(0)
	c.goal, c.before = getGoal, nil
	c.ours = o.serial(1, func() error { return readObject(o.ctx, o.objects, "o", length) })
	c.theirs = o.serial(1, func() error { return o.peer.get(o.ctx, size) })
	o.compare(c)
}

// compareSmallPuts compares the processor time of client and server for objects of 4 KiB.
// The peer always makes one INSERT at a time.
func (o objectsBench) compareSmallPuts() {
	data, size := newData(4<<10), int64(4<<10)
	insert := must(o.peer.db.Prepare("INSERT INTO data_table (`key`, data) VALUES (?, ?)"))
	var keys atomic.Int64
	newKey := func() string { return fmt.Sprintf("small/%09d", keys.Add(1)) }
	put := func(key string) error {
		return errOf(o.objects.Put(o.ctx, objects.Key(key), bytes.NewReader(data), objects.PutOptions{Size: &size}))
	}
	compare := func(name string, target float64, workers int, ours, theirs func(int) error) {
		o.compare(comparison{name: name + ", processor time", peer: "go-sql-driver/mysql", goal: target, slot: 4 * o.slot,
			ours: o.perCPU(workers, ours), theirs: o.perCPU(1, theirs)})
	}
	putNew := func(int) error { return put(newKey()) }
	insertNew := func(int) error { return errOf(insert.ExecContext(o.ctx, newKey(), data)) }
	compare("put a new object of 4 KiB", 2, 1, putNew, insertNew)
	compare("put 64 new objects of 4 KiB at a time", 1, 64, putNew, insertNew)
	changed := func() []byte { // the server skips a write that changes nothing
		binary.BigEndian.PutUint64(data, uint64(keys.Add(1)))
		return data
	}
	compare("replace an object of 4 KiB", 0, 1, func(int) error { changed(); return put("o") }, func(int) error { return o.peer.put(o.ctx, changed()) })
}

// perCPU returns a side whose rate is the calls of op per second of processor time in this
// process and the database.
func (o objectsBench) perCPU(workers int, op func(worker int) error) side {
	return func(d time.Duration) float64 {
		before := cpuTime(os.Getpid(), o.database)
		_, calls := o.timeCalls(workers, d, op)
		return float64(len(calls)) / max(cpuTime(os.Getpid(), o.database)-before, 10*time.Millisecond).Seconds()
	}
}

// freeReplaced deletes old chunks, so that both sides insert new ones.
func (o objectsBench) freeReplaced(int) {
	must(o.peer.db.ExecContext(o.ctx, "DELETE FROM chunks"))
	must(o.objects.Sweep(o.ctx, objects.SweepAges{}))
}

// compareParallel compares eight concurrent transfers with a single transfer. The machine
// limits the speedup, so the goal also counts as met if the cores are saturated.
func (o objectsBench) compareParallel() {
	const size, workers = 1 << 20, 8
	run := func(verb string, op func(worker int) error) {
		name := verb + " 8 objects of 1 MiB at a time"
		if o.skips(name) {
			return
		}
		var loads []float64
		o.compare(comparison{
			name: name, peer: "one at a time", goal: 0.5, bytes: size, slot: 4 * o.slot, before: o.freeReplaced, theirs: o.parallel(1, 1, op),
			ours: func(d time.Duration) float64 {
				busyBefore, totalBefore := machineCPU()
				rate := o.parallel(workers, 1, op)(d)
				busy, total := machineCPU()
				loads = append(loads, 100*(busy-busyBefore)/(total-totalBefore))
				return rate
			},
		})
		last := &o.rows[len(o.rows)-1]
		last.Detail += fmt.Sprintf("; cores %.0f %% busy", median(loads))
		if median(loads) > 90 {
			last.Goal = "cores saturated: met"
		}
	}
	data, key := newData(size), func(w int) objects.Key { return objects.Key(fmt.Sprint("p", w)) }
	put := func(w int) error {
		return errOf(o.objects.Put(o.ctx, key(w), bytes.NewReader(data), objects.PutOptions{}))
	}
	o.timeCalls(workers, 0, put)
	run("put", put)
	run("get", func(w int) error {
		_, _, err := o.objects.ReadAll(o.ctx, key(w), size)
		return err
	})
}

func readObject(ctx context.Context, store *objects.Store, key objects.Key, size int64) error {
	r, err := store.Get(ctx, key, objects.GetOptions{})
	if err != nil {
		return err
	}
	defer r.Close()
	n, err := io.Copy(io.Discard, r)
	if err == nil && n != size {
		return fmt.Errorf("read %d of %d bytes", n, size)
	}
	return err
}

// runTransfer transfers 2 GiB and prints its peak memory. Its arguments are the
// database's socket and "put" or "get".
func runTransfer(b *bench) {
	const size = 2 << 30
	if store := b.openObjects(os.Args[1]); os.Args[2] == "put" {
		must(store.Put(b.ctx, "large", io.LimitReader(must(os.Open("/dev/zero")), size), objects.PutOptions{}))
	} else {
		check(readObject(b.ctx, store, "large", size))
	}
	_, peak := memoryMiB(os.Getpid())
	fmt.Print(peak)
}
