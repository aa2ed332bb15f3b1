package pagetest

import (
	"context"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/test/testkit/jobtest"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

func TestPageShowsAJob(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.mustRequest(http.MethodPost, "v1/buckets?wait=2m", "application/json", `{"name": "corpus"}`)
	for _, name := range []string{"bad", "good", "slow"} {
		n.mustRequest(http.MethodPut, "v1/framedbs/corpus/objects/docs/"+name, "text/plain", name)
	}

	b := open(t, wideWidth, wideHeight)
	b.visit(n.url() + "#/objects/corpus")
	b.click("Jobs of corpus")
	b.waitForText("h2", "There are no jobs yet")

	c, err := client.New(client.Config{Addrs: []string{n.url()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	ctx, cancel := context.WithCancel(t.Context())
	finish, ended := make(chan struct{}), make(chan struct{})
	defer func() {
		cancel()
		<-ended
	}()
	go func() {
		defer close(ended)
		c.Job("corpus", "words").Run(ctx, client.JobOptions{Folder: "docs/"}, func(ctx context.Context, item *client.JobItem) (client.JobResult, error) {
			switch item.Key {
			case "docs/bad":
				panic(hostile)
			case "docs/slow":
				select {
				case <-finish:
				case <-ctx.Done():
				}
			}
			return client.JobResult{}, nil
		})
	}()

	b.waitUntil("the job runs", `(click(find('Refresh')), document.querySelector('main').textContent.includes('Running, 1 worker'))`)
	b.click("Overview")
	b.waitForText("h2", "Buckets")
	b.waitForText(".running .state", "Running, 1 worker")
	b.screenshot("overview-job")
	b.click("words")
	b.waitForText("tbody th", "docs/slow")

	close(finish)
	<-ended
	b.waitUntil("the job has ended", `(click(find('Refresh')), document.querySelector('main').textContent.includes('2 done, 0 left, 1 failed'))`)
	b.waitUntil("the cause is text", `visible('.cause')[0]?.textContent === `+quoted("panic: "+hostile))
	b.waitUntil("the traceback opens", `click(visible('summary')[0])`)
	b.waitUntil("it names the function", `visible('details pre')[0]?.textContent.includes('TestPageShowsAJob')`)
	b.screenshot("job")

	b.eval("click(find('Show the new results'))") // it is offered only if the click above has scrolled the page
	b.waitUntil("the last result is shown", `visible('.card small').filter((x) => said(x) === 'empty').length === 2`)
}

func TestPageCountsTheRowsOfAJob(t *testing.T) {
	t.Parallel()
	socket := filepath.Join(proctest.TempDir(t), "agent.sock")
	n := start(t, "FRAMEDB_SOCKET="+socket)
	n.mustRequest(http.MethodPost, "v1/buckets?wait=2m", "application/json", `{"name": "corpus"}`)
	n.mustRequest(http.MethodPut, "v1/framedbs/corpus/objects/docs/tickets.csv", "text/csv", "text")

	w, err := jobtest.Connect(socket, "corpus/topics", jobwire.Hello{Folder: "docs/", Rows: true})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()

	// Each count changes the progress, and each progress gets another count.
	go func() {
		count := jobwire.Message{Op: jobwire.OpCount, Count: &jobwire.Count{Done: 250, Failed: 2, Left: 748, Estimated: true, Computed: 1}}
		for m, err := w.Receive(); err == nil; m, err = w.Receive() {
			count.ID = max(count.ID, m.ID)
			count.Count.Left++
			w.Send(count)
		}
	}()

	b := open(t, wideWidth, wideHeight)
	b.visit(n.url() + "#/jobs/corpus/topics")
	b.waitUntil("the rows are counted", `/Rows250 done, about [\d,]+ left, 2 failedTime left\d/.test(document.querySelector('main').textContent)`)
	b.waitUntil("the bar follows them", `visible('progress')[0].value === 252`)
	b.screenshot("job-rows")
}
