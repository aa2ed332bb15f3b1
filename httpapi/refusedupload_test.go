package httpapi_test

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/apitest"
	"github.com/framedb/framedb/internal/testkit/mysqltest"
)

// Simple clients send all of a request before they read anything.
func TestRefusedUploadIsReadSoThatItsSenderLearnsWhy(t *testing.T) {
	t.Parallel()
	a := apitest.Start(t)
	a.BucketWith("corpus", mysqltest.Start(t), wire.Bodies{Node: "n1", Size: "1Ki"})

	conn, err := net.Dial("unix", a.Socket)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	body := make([]byte, 2<<20) // more than the socket holds
	fmt.Fprintf(conn, "PUT /v1/framedbs/corpus/objects/a HTTP/1.1\r\nHost: agent\r\nConnection: close\r\nContent-Length: %d\r\n\r\n", len(body))
	if _, err := conn.Write(body); err != nil {
		t.Fatalf("got %v while sending, want the agent to read it all", err)
	}

	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusInsufficientStorage {
		t.Errorf("got %s, want 507", res.Status)
	}
}
