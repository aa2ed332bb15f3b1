package objectdir_test

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/objectdir"
)

func TestKindGoesByTheExtensionInAnyCase(t *testing.T) {
	for kind, names := range map[wire.FileKind][]string{
		wire.KindImage: {"DCIM/100APPLE/IMG_0001.HEIC", "a.Jpeg", "scan.tiff", "clip.mp4.png"},
		wire.KindVideo: {"IMG_0001.MOV", "GX010001.MP4", "AVCHD/00000.MTS", "webcam.mjpeg"},
		wire.KindAudio: {"memo.m4a", "talk.WAV"},
		wire.KindTable: {"a.CSV", "train/00.jsonl.zst", "a.json.xz", "a.xlsx", "a.parquet"},
		"": {
			"a.txt", "a.tar.gz", "a.jpg.gz", "sub/~$a.xlsx", "train/dataset_info.json",
			"DSC_0001.NEF", "IMG_0002.DNG", "GL010001.LRV", "GX010001.THM", "IMG_0001.AAE", "a.jpg.xmp", "jpg", "a.jpg/README",
		},
	} {
		for _, name := range names {
			if got := objectdir.KindOf(name); got != kind {
				t.Errorf("%s: got %q, want %q", name, got, kind)
			}
		}
	}
}

func TestSelectionKnowsTheFoldersThatItCannotReach(t *testing.T) {
	for _, c := range []struct {
		selection wire.JobSelection
		want      bool
	}{
		{wire.JobSelection{Kind: wire.KindImage}, true},
		{wire.JobSelection{Include: []string{"*.jpg"}}, true},
		{wire.JobSelection{Include: []string{"2026/*/*.jpg"}}, true},
		{wire.JobSelection{Include: []string{"2026/*.jpg"}}, false},
		{wire.JobSelection{Include: []string{"2025/*/*.jpg"}}, false},
		{wire.JobSelection{Exclude: []string{"2026"}}, false},
	} {
		if got := objectdir.MaySelectBelow(c.selection, "2026/may"); got != c.want {
			t.Errorf("%+v: got %t, want %t", c.selection, got, c.want)
		}
	}
}
