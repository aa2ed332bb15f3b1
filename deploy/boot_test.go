package deploy_test

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

func at(port int) wire.Endpoint { return wire.Endpoint{Host: "127.0.0.1", Port: port} }

func claim(ordinal int, epoch uint64) deploy.Claim {
	return deploy.Claim{Master: at(7000 + ordinal), Epoch: epoch}
}

func TestNewestMaster(t *testing.T) {
	if _, ok := deploy.NewestMaster(nil); ok {
		t.Error("no claim names a master")
	}
	got, ok := deploy.NewestMaster([]deploy.Claim{claim(0, 1), claim(2, 7), claim(2, 7), claim(1, 3)})
	if !ok || got != claim(2, 7) {
		t.Errorf("got %+v, %v", got, ok)
	}
}
