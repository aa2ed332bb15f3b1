package jobs

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"

	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/test/testkit"
)

// runQuickly adds a crowd of small objects, so that programs get far ahead and their results share commits.
// The first version mostly adds results, and the second replaces them.
func (r *round) runQuickly() {
	crowd := 160
	if testkit.SoakLength(r.t) > 0 {
		crowd = 1500
	}

	r.function = newFunction()
	for number := range crowd {
		folder := r.linked.prefix
		if number%4 == 0 {
			folder = r.folder
		}
		r.write(place{r.someMember(), fmt.Sprint(folder, "crowd-", number)}, fmt.Append(nil, kindFine, number))
	}

	mostAhead := 0
	for _, fault := range []func(){r.killDatabase, r.killAgent} {
		r.newVersion()
		mostAhead = max(mostAhead, r.hurry(crowd, fault))

		r.request(http.MethodPost, "/v1/jobs/site/"+r.name+"/retry", []byte("{}"))
		r.check(r.runToTheEnd(1<<30), false)
	}

	// A busy machine may make any program slow, so this is no demand.
	r.t.Logf("quickly: %+v; %d items at once, against %d for a slow program", r.function.total(), mostAhead, schedule.UsualAhead(4))
}

// hurry lets two programs run while objects change, and strikes when they have made some of their calls.
// It returns the most items that one of them has got at once.
func (r *round) hurry(crowd int, fault func()) (mostAhead int) {
	strikeAt := r.function.total().succeeded + crowd/4 + r.random.IntN(crowd/4)
	random := rand.New(rand.NewPCG(r.random.Uint64(), 0))

	// The second may die on the way.
	programs := []*program{r.newProgram(random, 1<<30), r.newProgram(random, 1+random.IntN(crowd))}
	var running sync.WaitGroup
	for _, p := range programs {
		p.survives = true
		running.Go(func() { p.run(r.t.Context()) })
	}

	testkit.Eventually(r.t, testkit.Holds(func() bool { return r.function.total().succeeded >= strikeAt }))
	fault()
	r.change(25)
	running.Wait()

	r.checkStoredResults(10)
	return max(programs[0].mostAhead, programs[1].mostAhead)
}
