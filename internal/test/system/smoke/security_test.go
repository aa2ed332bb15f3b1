package smoke

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// Programs and the command line authenticate with a token, which is rotated without a
// restart.
func TestTokenAuthenticatesAndRotatesWithoutRestart(t *testing.T) {
	const former, next = "former-0123456789", "another-0123456789"
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	p := agenttest.Start(t, agenttest.DebugLog, "FRAMEDB_API_TOKENS_FILE="+write("tokens", "rita reader reader-0123456789\nada admin "+former))

	framedb := func(args ...string) (code int, reported string) {
		var out bytes.Buffer
		root := cli.NewRoot("test")
		root.SetArgs(append(args, "--addr", p.Addr()))
		root.SetOut(&out)
		root.SetErr(&out)
		return cli.Execute(t.Context(), root), out.String()
	}
	label := []string{"node", "label", "n1", "gpu"}
	if code, reported := framedb("status"); code == 0 || !strings.Contains(reported, client.EnvTokenFile) {
		t.Errorf("without a token: %d %s", code, reported)
	}
	t.Setenv(client.EnvTokenFile, write("reader", "reader-0123456789\n"))
	if code, reported := framedb("status"); code != 0 {
		t.Errorf("a reader's status: %d %s", code, reported)
	}
	if code, reported := framedb(label...); code == 0 || !strings.Contains(reported, "role admin") {
		t.Errorf("a reader's change: %d %s", code, reported)
	}

	own := write("own", former)
	c, err := client.New(client.Config{Addrs: []string{p.Addr()}, TokenFile: own})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	check := func() error {
		s, err := c.Status(t.Context())
		if err == nil {
			_, err = c.LabelNode(t.Context(), s.Node, "gpu")
		}
		return err
	}
	if err := check(); err != nil {
		t.Errorf("an admin's change: %v", err)
	}
	write("tokens", "ada admin "+next)
	testkit.Eventually(t, func() error {
		if err := check(); !errors.Is(err, wire.ErrUnauthorized) {
			return fmt.Errorf("the former token is good still: %w", err)
		}
		return nil
	})
	write("own", next)
	if err := check(); err != nil {
		t.Errorf("the token that was replaced: %v", err)
	}
	for _, secret := range []string{former, next} {
		if strings.Contains(p.Log.All(), secret) {
			t.Errorf("%s is in the log", secret)
		}
	}
}
