package upgrade

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestOverSwitchesOnlyToItsProtocol(t *testing.T) {
	const switched = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: "

	for name, c := range map[string]struct {
		answer     string
		isUpgraded bool
	}{
		"switched":         {switched + "ours\r\n\r\nfirst", true},
		"in upper case":    {switched + "OURS\r\n\r\nfirst", true},
		"another protocol": {switched + "theirs\r\n\r\n", false},
		"refused":          {"HTTP/1.1 426 Upgrade Required\r\nUpgrade: ours\r\nContent-Length: 0\r\n\r\n", false},
	} {
		client, server := net.Pipe()
		go func() {
			defer server.Close()
			req, err := http.ReadRequest(bufio.NewReader(server))
			if err == nil && req.Header.Get("Connection") == "Upgrade" && req.Header.Get("Upgrade") == "ours" {
				io.WriteString(server, c.answer)
			}
		}()

		conn, _, err := Over(client, httptest.NewRequest(http.MethodGet, "/", nil), "ours")
		if err != nil || (conn != nil) != c.isUpgraded {
			t.Fatalf("%s: got %v and %v, want upgraded = %v", name, conn, err, c.isUpgraded)
		}
		if c.isUpgraded {
			if got, _ := io.ReadAll(conn); string(got) != "first" {
				t.Errorf("%s: got %q, want the bytes that came with the response", name, got)
			}
		}
		client.Close()
	}
}
