package wire_test

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestSourceIDIsSuggested(t *testing.T) {
	for id, want := range map[wire.SourceID]string{
		"kamera-süd": "kamera-sued", "Back Porch": "Back-Porch", "cam__1": "cam_1", "Tür?links": "Tuer-links", "(Hof)": "Hof", "Łódź/1": "Lodz-1", "南": "", "": "",
	} {
		err := id.Validate()
		if err == nil || strings.Contains(err.Error(), "for instance") != (want != "") || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%q: %v", id, err)
		}
	}
}
