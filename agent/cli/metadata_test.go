package cli

import (
	"testing"

	"github.com/spf13/cobra"
)

func TestNullMetadataIsEmpty(t *testing.T) {
	var flags metadataFlags
	cmd := &cobra.Command{}
	flags.add(cmd)
	if err := cmd.ParseFlags([]string{"--metadata", "null", "--sizes", "8x8"}); err != nil {
		t.Fatal(err)
	}
	if got, err := flags.merge(cmd, nil); err != nil || string(got) != `{"sizes":["8x8"]}` {
		t.Errorf("got %s, %v", got, err)
	}
}
