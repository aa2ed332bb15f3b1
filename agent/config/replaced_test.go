package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestGossipSettingsNameTheirReplacement(t *testing.T) {
	file := filepath.Join(t.TempDir(), "agent.yaml")
	for _, key := range []string{"gossip_key_file", "gossip_encryption"} {
		if err := os.WriteFile(file, []byte(key+": x"), 0o600); err != nil {
			t.Fatal(err)
		}

		for _, variable := range []string{"FRAMEDB_CONFIG=" + file, envPrefix + strings.ToUpper(key) + "=x"} {
			_, err := Load(pflag.NewFlagSet("agent", pflag.ContinueOnError), []string{variable})
			if err == nil || !strings.Contains(err.Error(), "no longer a setting") || !strings.Contains(err.Error(), "secret_file") {
				t.Errorf("%s: got %v, want secret_file named", variable, err)
			}
		}
	}
}
