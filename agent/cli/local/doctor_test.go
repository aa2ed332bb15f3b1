package local

import (
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/client"
)

func TestDoctorFindsAgentOfItsConfig(t *testing.T) {
	exists := t.TempDir()
	for _, c := range []struct{ flags, envConfig, envAddr, socket, want string }{
		{"--config a.yaml", "", "", exists, "unix://" + exists},
		{"", "a.yaml", "", exists, "unix://" + exists},
		{"--config a.yaml", "", "", exists + "/absent", ""},
		{"--config a.yaml --addr other:1", "", "", exists, "other:1"},
		{"--config a.yaml", "", "other:1", exists, ""},
		{"", "", "", exists, ""},
	} {
		t.Setenv("FRAMEDB_CONFIG", c.envConfig)
		t.Setenv(client.EnvAddr, c.envAddr)
		cmd := Doctor()
		cmd.Flags().String("addr", "", "")
		if err := cmd.ParseFlags(strings.Fields(c.flags)); err != nil {
			t.Fatal(err)
		}

		got := doctorAddrs(cmd, &config.Config{Socket: c.socket, Listen: ":7000"})
		if strings.Join(got, ",") != c.want {
			t.Errorf("%+v: got %q, want %q", c, got, c.want)
		}
	}
}

func TestDoctorDialsItsSocket(t *testing.T) {
	t.Setenv(client.EnvAddr, "")
	dir := t.TempDir()
	file, socket := filepath.Join(dir, "agent.yaml"), filepath.Join(dir, "a.sock")
	if err := os.WriteFile(file, []byte("driver: process\nsocket: "+socket), 0o600); err != nil {
		t.Fatal(err)
	}

	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	// The first connection ends the command.
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			cancel()
			conn.Close()
		}
	}()

	cmd := Doctor()
	cmd.Flags().String("addr", "", "")
	cmd.SetArgs([]string{"--config", file})
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	if err := cmd.ExecuteContext(ctx); ctx.Err() == nil {
		t.Errorf("got %v, and no connection to the configured socket", err)
	}
}
