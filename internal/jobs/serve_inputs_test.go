package jobs

import "testing"

func TestWorkersShareAQuarterOfTheCache(t *testing.T) {
	s := &Service{cfg: Config{CacheSize: func() int64 { return 800 }}}

	for workers, want := range map[int64]int64{0: 200, 1: 200, 4: 50} {
		s.workers.Store(workers)
		if got := (workerInputs{s}).Room(); got != want {
			t.Errorf("got %d bytes for each of %d workers, want %d", got, workers, want)
		}
	}
}
