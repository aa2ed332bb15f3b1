package pagetest

import (
	"os"
	"testing"
)

func TestBoxesFollowTheSharedCases(t *testing.T) {
	t.Parallel()
	cases, err := os.ReadFile("../../client/testdata/boxes.json")
	if err != nil {
		t.Fatal(err)
	}

	n := start(t)
	b := open(t, 800, 600)
	b.visit(n.url())
	wrong := b.eval(`import(new URL('scale.js', document.querySelector('script[type=module]').src)).then(({ scaleBoxes }) => ` + string(cases) + `
		.map((c) => ({ ...c, got: JSON.stringify(scaleBoxes(c.meta, [c.size, c.largest], ...c.size.split('x').map(Number))) }))
		.filter((c) => c.got !== JSON.stringify(c.want))
		.map((c) => c.name + ': got ' + c.got).join('; '))`)
	if wrong != "" {
		t.Error(wrong)
	}
}
