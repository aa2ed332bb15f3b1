package doctor

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/cameras/video"
)

func TestDoctorNamesOldFFmpeg(t *testing.T) {
	old := filepath.Join(t.TempDir(), "ffmpeg")
	if err := os.WriteFile(old, []byte("#!/bin/sh\necho ffmpeg version 4.4.2-0ubuntu0.22.04.1\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	var f facts
	var r report
	for _, program := range []string{old, old + "-absent"} {
		check := func(ctx context.Context) error { return video.Check(ctx, video.Options{FFmpeg: program}) }
		f.inspectFFmpeg(t.Context(), &Config{CheckFFmpeg: check})
		r.ffmpeg(&f)
	}
	if len(r.findings) != 1 || !strings.Contains(r.findings[0].What, "version 4.4.2, and video needs 5.1") {
		t.Errorf("the findings are %+v", r.findings)
	}
}
