package video

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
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

func TestEnvironmentAsksForHugePagesOnlyForDirectReads(t *testing.T) {
	script := filepath.Join(t.TempDir(), "ffmpeg")
	if err := os.WriteFile(script, []byte("#!/bin/sh\nenv >\"$0.env\"\n"), 0o700); err != nil {
		t.Fatal(err)
	}

	for _, isDirect := range []bool{true, false} {
		opts := Options{FFmpeg: script, Pixels: wire.PixelsBGR24, DirectRead: isDirect}
		d, err := startPipeline(t.Context(), new(process), opts, opts.sizes())
		if err != nil {
			t.Fatal(err)
		}
		<-d.process.done
		d.close()

		env, err := os.ReadFile(script + ".env")
		if got := strings.Contains(string(env), hugePages); err != nil || got != opts.readsDirectly() {
			t.Errorf("direct read %v: got huge pages %v, %v", isDirect, got, err)
		}
	}
}
