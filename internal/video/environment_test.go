package video

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEnvironmentOfFFmpegNamesOnlyLibrariesAndDevices(t *testing.T) {
	script := filepath.Join(t.TempDir(), "ffmpeg")
	if err := os.WriteFile(script, []byte("#!/bin/sh\nenv\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	passes := map[string]bool{
		"LD_LIBRARY_PATH": true, "CUDA_VISIBLE_DEVICES": true, "NVIDIA_VISIBLE_DEVICES": true, "LIBVA_DRIVER_NAME": true,
		"http_proxy": false, "FFREPORT": false, "AWS_SECRET_ACCESS_KEY": false,
	}
	for name := range passes {
		t.Setenv(name, "set")
	}

	var out strings.Builder
	if err := Run(t.Context(), script, nil, &out); err != nil {
		t.Fatal(err)
	}
	for name, want := range passes {
		if got := strings.Contains(out.String(), name+"=set"); got != want {
			t.Errorf("%s: got passed %v, want %v", name, got, want)
		}
	}
}
