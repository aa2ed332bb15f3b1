package main

import "fmt"

// measureHops compares a hop that carries a stage's result as named data with one that stores an
// object for each frame. With -release, it first compares a hop without data with that of another agent.
func measureHops(b *bench) {
	b.keepFreedMemory()
	v := videoBench{b, b.newAgent(), b.pythonProgram()}
	b.start(v.agent)
	b.createCluster(v.agent, 1)

	plain := chain{Name: "plain", Size: 1 << 10, Sources: 1}.by("forward")
	if b.release != "" {
		v.step(func() { v.compareWithRelease(plain) })
	}

	data, object := plain, plain
	data.Name, data.Result = "data", 1<<20
	object.Name, object.Result, object.Instance = "object", 1<<20, fmt.Sprint(benchCluster, "-redis-node-0")
	costs := v.hopCosts(data, object)
	b.reportCosts("hop with 1 MiB of data, against an object for each frame", costs[0], costs[1], 0.5)
}

func (v videoBench) compareWithRelease(c chain) {
	former := videoBench{v.bench, v.newReleasedAgent(), v.python}
	v.start(former.agent)
	v.createCluster(former.agent, 1)

	costs := v.inTurns(v.startHop(c), former.startHop(c))
	v.reportCosts("hop without data, against the release", costs[0], costs[1], 1)
}
