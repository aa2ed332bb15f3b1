package objectapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/httpapi/web"
)

// etags holds the tags of a conditional header. Tags that are not valid checksums cannot
// match and are dropped.
type etags struct {
	any    bool // *
	strong []objects.Sum
	weak   []objects.Sum
}

// has reports whether sum matches a tag. It uses weak comparison, as If-None-Match
// requires, because caches may weaken tags.
func (e *etags) has(sum objects.Sum) bool {
	return e != nil && (e.any || slices.Contains(e.strong, sum) || slices.Contains(e.weak, sum))
}

// etagsOf parses a header that lists ETags. It returns nil if the header is absent.
func etagsOf(h http.Header, name string) (*etags, error) {
	if h[name] == nil {
		return nil, nil
	}
	text := strings.TrimSpace(strings.Join(h[name], ","))
	if text == "*" {
		return &etags{any: true}, nil
	}
	tags := &etags{}
	for rest := text; rest != ""; {
		weak := strings.HasPrefix(rest, "W/")
		rest = strings.TrimPrefix(rest, "W/")
		tag, behind, closed := strings.Cut(strings.TrimPrefix(rest, `"`), `"`)
		if !strings.HasPrefix(rest, `"`) || !closed {
			return nil, badHeader(name, `%q is not a list of ETags: give "<checksum>" in quotes, or *`, web.Clip(text))
		}
		if sum, err := objects.ParseSum(tag); err == nil && weak {
			tags.weak = append(tags.weak, sum)
		} else if err == nil {
			tags.strong = append(tags.strong, sum)
		}
		rest = strings.TrimLeft(behind, ", \t")
	}
	return tags, nil
}
