package testkit

import (
	"testing"
	"time"
)

func TestMain(m *testing.M) { RunAndCheckLeaks(m) }

func TestLateGoroutineExitIsTolerated(t *testing.T) {
	release, ended := make(chan struct{}), make(chan struct{})
	go func() {
		<-release
		close(ended)
	}()
	if err := find(0); err == nil {
		t.Error("a goroutine that stays is not seen")
	}
	time.AfterFunc(time.Second, func() { close(release) }) // later than goleak by itself waits
	if err := find(time.Minute); err != nil {
		t.Error(err)
	}
	<-ended
}
