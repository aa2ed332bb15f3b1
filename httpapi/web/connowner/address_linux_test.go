package connowner

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"testing"
)

// The test runs itself again in a network of its own, which has a further address.
func TestOwnerIsUnknownOutsideLoopback(t *testing.T) {
	const address, inside = "192.0.2.1", "FRAMEDB_TEST_OWN_NETWORK"
	if os.Getenv(inside) == "" {
		script := `ip link set lo up; ip address add ` + address + `/32 dev lo; exec "$@"`
		again := exec.Command("unshare", "--map-root-user", "--net", "sh", "-ec", script, "sh", os.Args[0], "-test.run", t.Name())
		again.Env = append(os.Environ(), inside+"=1")
		if out, err := again.CombinedOutput(); err != nil {
			t.Fatalf("%v:\n%s", err, out)
		}
		return
	}

	_, server := connect(t, new(net.Dialer).DialContext, address, address)
	if got, err := Of(server); !errors.Is(err, ErrNoOwner) {
		t.Errorf("got the user %d and %v, want %v", got, err, ErrNoOwner)
	}
}
