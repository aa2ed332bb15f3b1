package security

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// One consumer's token is revoked, and another consumer's token is replaced in its file.
func TestRevokedTokenLosesItsConsumer(t *testing.T) {
	t.Parallel()
	const revoked, former, next = "revoked-0123456789", "former-0123456789", "next-0123456789ab"
	tokens := agenttest.File(t, "a writer "+revoked+"\nb writer "+former)
	p := agenttest.NewPipeline(t, "FRAMEDB_API_TOKENS_FILE="+tokens)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	consume := func(group wire.GroupName, tokenFile string) *client.Consumer {
		c, err := client.New(client.Config{Addrs: []string{p.SocketAddr()}, AddrsOnly: true, TokenFile: tokenFile})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		consumer, err := c.Consume(ctx, client.Consume{Sources: []string{"cam-*"}, Group: group})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { consumer.Close() })
		return consumer
	}
	rotatedFile := agenttest.File(t, former)
	cutOff, rotated := consume("a", agenttest.File(t, revoked)), consume("b", rotatedFile)
	p.Write(1)
	agenttest.WantBatch(t, cutOff, 1)
	agenttest.WantBatch(t, rotated, 1)

	if err := errors.Join(os.WriteFile(rotatedFile, []byte(next), 0o600), os.WriteFile(tokens, []byte("c writer "+next), 0o600)); err != nil {
		t.Fatal(err)
	}
	if frame, err := cutOff.Take(ctx, 1); !errors.Is(err, wire.ErrUnauthorized) {
		t.Errorf("the revoked token gets %v, %v", frame, err)
	}
	p.Write(1)
	agenttest.WantBatch(t, rotated, 2)
}

func TestNarrowTokenConsumesWithoutSharedMemory(t *testing.T) {
	t.Parallel()
	const token = "narrow-0123456789"
	p := agenttest.NewPipeline(t, "FRAMEDB_API_TOKENS_FILE="+agenttest.File(t, "ada admin admin-0123456789"),
		"FRAMEDB_NARROW_TOKENS_FILE="+agenttest.File(t, "detector consumer "+token+" sources=cam-*"))
	c, err := client.New(client.Config{Addrs: []string{p.Addr()}, TokenFile: agenttest.File(t, token)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Consume(t.Context(), client.Consume{Sources: []string{"*"}}); !errors.Is(err, wire.ErrForbidden) {
		t.Errorf("all sources: %v", err)
	}
	if _, err := c.Credentials(t.Context()); !errors.Is(err, wire.ErrForbidden) {
		t.Errorf("the password: %v", err)
	}
	consumer, err := c.Consume(t.Context(), client.Consume{Sources: []string{"cam-*"}, Group: "detector"})
	if err != nil {
		t.Fatal(err)
	}
	defer consumer.Close()
	p.Write(1)
	agenttest.WantBatch(t, consumer, 1)[0].Data[0] = 0 // shared memory is read-only
}
