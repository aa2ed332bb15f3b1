package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
)

// storeProgram is a Python process that answers each order with a line.
type storeProgram struct {
	pid     int
	orders  *json.Encoder
	answers *bufio.Reader
}

// storeOrder is a load for one process.
type storeOrder struct {
	objectLoad
	Client int // which share of the objects is that of the process
}

func (b *bench) startProgram(python, script string, args []string) storeProgram {
	cmd := command(python, append([]string{filepath.Join(b.scripts, script)}, args...))
	cmd.Stderr = os.Stderr
	stdin, stdout := must(cmd.StdinPipe()), must(cmd.StdoutPipe())
	check(cmd.Start())
	b.cleanup(cmd.Wait)
	b.cleanup(stdin.Close)

	return storeProgram{pid: cmd.Process.Pid, orders: json.NewEncoder(stdin), answers: bufio.NewReader(stdout)}
}

// runLoad gives the load to the programs, and waits for all of them.
func runLoad(programs []storeProgram, l objectLoad) error {
	for i, p := range programs {
		if err := p.orders.Encode(storeOrder{l, i % l.Clients}); err != nil {
			return err
		}
	}
	for _, p := range programs {
		if _, err := p.answers.ReadString('\n'); err != nil {
			return fmt.Errorf("bench_store.py has ended during the call %s: %w", l.Call, err)
		}
	}
	return nil
}

// pythonWay runs bench_store.py with the arguments. Each client is a process, which starts with its first
// load. One process puts an object, and the given number of readers each get it.
func (b *bench) pythonWay(name string, servers []int, readers int, args ...string) *objectWay {
	way := &objectWay{name: name, servers: servers, python: true}
	var programs []storeProgram

	way.prepare = func(l objectLoad) func() error {
		for len(programs) < readers*l.Clients {
			p := b.startProgram(b.pythonProgram(), "bench_store.py", args)
			programs, way.programs = append(programs, p), append(way.programs, p.pid)
		}

		active := programs[:l.Clients]
		if l.Call == callGet {
			active = programs[:readers*l.Clients]
		}
		check(runLoad(active, l.with("prepare")))
		return func() error { return runLoad(active, l) }
	}
	return way
}
