package filerun

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestListingOfARealFolder(t *testing.T) {
	dir := files(t, map[string][]byte{"a.PNG": nil, "a.xml": nil, "b [1].png": nil, "Thumbs.db": nil})
	if err := os.CopyFS(filepath.Join(dir, "@eaDir"), os.DirFS(files(t, map[string][]byte{"thumb.png": nil}))); err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		options     Options
		names, said string
	}{
		{Options{}, "a.PNG a.xml b [1].png", "left out: 2 system files or folders\n"},
		{Options{Kind: wire.KindImage}, "a.PNG b [1].png", "left out: 1 .xml, 2 system files or folders\n"},
		{Options{Kind: wire.KindImage, NoDefaultExcludes: true}, "@eaDir/thumb.png a.PNG b [1].png", "left out: 1 .db, 1 .xml\n"},
		{Options{Include: Patterns{"*.xml", "b [1].png"}}, "a.xml", `"b [1].png" of --include matches nothing: write "b [[]1].png"`},
		{Options{Kind: wire.KindAudio}, "", "--kind: no file is of the kind audio"},
	} {
		c.options.Format, c.options.Recursive = FormatData, true
		said := new(transcript)
		s := &session{reporter: said, choice: newChoice(&c.options), isData: true}

		inputs, err := s.listInputs(t.Context(), []string{dir}, &c.options)
		if err != nil {
			said.Line(err.Error())
		}
		if got := namesOf(inputs); got != c.names || !strings.Contains(said.String(), c.said) {
			t.Errorf("%+v: got %q after %q, want %q after %q", c.options, got, said, c.names, c.said)
		}
	}
}
