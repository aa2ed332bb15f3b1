package members_test

import (
	"bytes"
	"io"
	"time"

	"github.com/framedb/framedb/client/objects"
)

// The member enlists between the announcement and its put.
func testNewMemberBesideUnusedAnnouncements(b *trio) {
	b.put("a")
	b.put("b")
	b.move(2, "n4")
	b.settle()

	b.nodes[2].isDown.Store(true)
	b.put("c")
	b.nodes[2].isDown.Store(false)
	b.settle()
	b.wantFiles("a", "b", "c")

	_, err := b.DB.Exec("UPDATE framedb_uploads SET touched = 1")
	noError(b, err)
	b.sweep()
	b.settle()
	b.wantFiles("a", "b", "c")

	var left int
	noError(b, b.DB.QueryRow("SELECT (SELECT COUNT(*) FROM framedb_owed) + (SELECT COUNT(*) FROM framedb_uploads WHERE dead < 2)").Scan(&left))
	if left != 0 {
		b.Errorf("got %d debts and announcements, want none", left)
	}
}

// The sweep meets an unused announcement while a put from before a forced move is in progress.
func testForcedMoveSparesAPutInProgress(b *trio) {
	b.forcedAt = time.Now().Add(time.Hour)
	_, err := b.DB.Exec("INSERT INTO framedb_uploads VALUES ('unused', 0, 1)")
	noError(b, err)

	b.nodes[2].isDown.Store(true)
	swept := make(chan struct{})
	b.nodes[2].onOutage = func() {
		defer close(swept)
		b.sweep()
	}

	awaitSweep := readerFunc(func([]byte) (int, error) {
		<-swept
		return 0, io.EOF
	})
	_, err = b.store.Put(b.Context(), "a", io.MultiReader(bytes.NewReader(contentOf("a")), awaitSweep), objects.PutOptions{})
	noError(b, err)
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }
