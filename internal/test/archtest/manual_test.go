//go:build !race

package archtest

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	markdownLink    = regexp.MustCompile(`\]\(([^):\s]+)\)`) // a colon means a URL
	markdownHeading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchors    = regexp.MustCompile(`[^a-z0-9_ -]`)
)

func readPage(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// anchorsOf returns the anchors that GitHub gives to the headings of a page.
func anchorsOf(page string) (anchors []string) {
	for _, heading := range markdownHeading.FindAllStringSubmatch(page, -1) {
		anchors = append(anchors, strings.ReplaceAll(notInAnchors.ReplaceAllString(strings.ToLower(heading[1]), ""), " ", "-"))
	}
	return anchors
}

// pagesBelow returns the paths of the files below root whose names end in suffix.
func pagesBelow(t *testing.T, root, suffix string) (pages []string) {
	t.Helper()
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == ".cache" || d.Name() == ".git"):
			return fs.SkipDir
		case strings.HasSuffix(d.Name(), suffix):
			pages = append(pages, path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return pages
}

func TestManualHasNoDeadLinks(t *testing.T) {
	t.Parallel()
	pages := slices.Concat(pagesBelow(t, "../../../docs", ".md"), pagesBelow(t, "../../..", "DESIGN.md"))
	for _, page := range append(pages, "../../../README.md", "../../../.github/SECURITY.md", "../../../.github/CONTRIBUTING.md") {
		for _, link := range markdownLink.FindAllStringSubmatch(readPage(t, page), -1) {
			file, anchor, _ := strings.Cut(link[1], "#")
			target := page
			if file != "" {
				target = filepath.Join(filepath.Dir(page), file)
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: %v", page, err)
			} else if anchor != "" && !slices.Contains(anchorsOf(readPage(t, target)), anchor) {
				t.Errorf("%s links to %s, but there is no such heading", page, link[1])
			}
		}
	}
}

func TestManualIndexListsEveryPage(t *testing.T) {
	t.Parallel()
	const docs = "../../../docs/"
	index := readPage(t, docs+"README.md")

	for _, page := range pagesBelow(t, docs, ".md") {
		name := strings.TrimPrefix(page, docs)
		if name != "README.md" && !strings.Contains(index, "]("+name+")") {
			t.Errorf("got no link to %s in docs/README.md, want one under its subject", name)
		}
	}
}
