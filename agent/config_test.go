package agent

import (
	"testing"

	"github.com/framedb/framedb/agent/config"
)

// A standalone agent listens on loopback, regardless of the address it advertises.
func TestAnnouncedAddressFollowsBindAddress(t *testing.T) {
	for bind, want := range map[string]string{"127.0.0.1:0": "127.0.0.1:0", "10.0.0.7:5001": "10.0.0.7:0", ":5001": "10.0.0.7:0", "0.0.0.0:5001": "10.0.0.7:0"} {
		if c := (config.Config{Advertise: "10.0.0.7"}); announced(&c, bind) != want {
			t.Errorf("on %s: %s, want %s", bind, announced(&c, bind), want)
		}
	}
}
