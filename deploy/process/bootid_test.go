package process

import (
	"testing"
	"testing/fstest"
)

func TestBootIDFallsBackToTheTimeOfTheBoot(t *testing.T) {
	proc := fstest.MapFS{}
	if got, err := bootID(proc); err == nil {
		t.Errorf("without /proc: got %q, want an error", got)
	}

	proc["stat"] = &fstest.MapFile{Data: []byte("ctxt 0\nbtime 1700000000\nprocesses 0\n")}
	if got, err := bootID(proc); got != "btime 1700000000" {
		t.Errorf("without an ID: got %q and %v, want the time", got, err)
	}

	proc["sys/kernel/random/boot_id"] = &fstest.MapFile{Data: []byte("1f-2e\n")}
	if got, err := bootID(proc); got != "1f-2e" {
		t.Errorf("got %q and %v, want the ID", got, err)
	}
}
