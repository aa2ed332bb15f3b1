package testkit

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"
)

// SoakLength returns for how long a test runs under make soak, and 0 otherwise.
func SoakLength(t testing.TB) time.Duration {
	t.Helper()
	given := os.Getenv("FRAMEDB_TEST_SOAK")
	d, err := time.ParseDuration(given)
	if given != "" && err != nil {
		t.Fatalf("FRAMEDB_TEST_SOAK: %v", err)
	}
	return d
}

// Random returns the test's random number generator, seeded with FRAMEDB_TEST_SEED. If
// that variable is unset, the seed is random under make soak and fixed otherwise.
func Random(t testing.TB) *rand.Rand {
	t.Helper()
	seed, err := uint64(1), error(nil)
	if given := os.Getenv("FRAMEDB_TEST_SEED"); given != "" {
		if seed, err = strconv.ParseUint(given, 10, 64); err != nil {
			t.Fatalf("FRAMEDB_TEST_SEED: %v", err)
		}
	} else if SoakLength(t) > 0 {
		seed = rand.Uint64()
	}
	t.Logf("FRAMEDB_TEST_SEED=%d", seed)
	return rand.New(rand.NewPCG(seed, 0))
}

// Repeat runs round as a subtest: once, or until SoakLength is over.
func Repeat(t *testing.T, round func(t *testing.T)) {
	until := time.Now().Add(SoakLength(t))
	for n := 1; t.Run(fmt.Sprint(n), round) && time.Now().Before(until); n++ {
	}
}

// Outage lets a fault last for d under make soak, and returns at once otherwise.
func Outage(t testing.TB, d time.Duration) {
	if SoakLength(t) > 0 {
		time.Sleep(d)
	}
}

// Times returns a function that collects durations, from any goroutine. Their median and
// P95 are logged when the test ends.
func Times(t testing.TB, desc string) func(time.Duration) {
	var mu sync.Mutex
	var all []time.Duration
	t.Cleanup(func() {
		if slices.Sort(all); len(all) > 0 {
			t.Logf("%s: median %v, P95 %v, of %d", desc, all[len(all)/2], all[len(all)*95/100], len(all))
		}
	})
	return func(d time.Duration) {
		mu.Lock()
		defer mu.Unlock()
		all = append(all, d.Round(100*time.Microsecond))
	}
}
