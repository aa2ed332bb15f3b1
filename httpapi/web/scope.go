package web

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/keysource"
)

// Scope holds the patterns of a narrow token. A nil *Scope allows everything. Its methods
// return ErrForbidden for a name outside the patterns.
type Scope struct {
	sources, instances, groups []string
	// setOf returns the set of an instance, or "". It is nil if sets are unknown.
	setOf func(wire.FrameDBID) wire.FrameDBID
}

// withSets returns a copy of s whose patterns cover the members of the sets that they match.
func (s *Scope) withSets(setOf func(wire.FrameDBID) wire.FrameDBID) *Scope {
	if s == nil {
		return nil
	}

	copied := *s
	copied.setOf = setOf
	return &copied
}

// parseScope reads the words after a narrow token. It returns what is wrong and how to fix
// it, without quoting a word: any of them may be a misplaced token.
func parseScope(role Role, words []string) (s *Scope, wrong string) {
	s = &Scope{}
	lists := map[string]*[]string{"sources": &s.sources, "instances": &s.instances, "groups": &s.groups}
	for _, word := range words {
		name, patterns, _ := strings.Cut(word, "=")
		list := lists[name]
		if list == nil || *list != nil {
			return nil, "after the token, give sources=, instances= and groups= at most once each"
		}
		for pattern := range strings.SplitSeq(patterns, ",") {
			*list = append(*list, cmp.Or(strings.Trim(pattern, `"'`), pattern)) // no name has a quote
		}
		if slices.ContainsFunc(*list, badPattern) {
			return nil, name + "= has an empty or invalid pattern: give names with * ? and [a-z], separated by commas without spaces"
		}
	}
	switch {
	case role == Consumer && (s.sources == nil || s.instances != nil):
		return nil, "a consumer needs sources= and cannot have instances="
	case s.sources == nil && s.instances == nil:
		return nil, "the token allows nothing: give sources= or instances="
	case s.groups == nil:
		s.groups = []string{"*"}
	}
	return s, ""
}

func badPattern(pattern string) bool {
	_, err := path.Match(pattern, "")
	return err != nil || pattern == "" || strings.ContainsAny(pattern, `/\=`)
}

// wildcard matches the parts of a valid pattern that stand for other characters.
var wildcard = regexp.MustCompile(`[*?]|\[[^]]*]`)

// exampleOf returns a text that a pattern matches. It is a valid name if the pattern matches any.
func exampleOf(pattern string) string {
	// The characters that more names allow in more places come first.
	const characters = "abcdefghijklmnopqrstuvwxyz0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ-.@:_"

	return wildcard.ReplaceAllStringFunc(pattern, func(part string) string {
		for _, c := range characters {
			if matches, _ := path.Match(part, string(c)); matches {
				return string(c)
			}
		}
		return " " // no name has a space
	})
}

func isSourceName(name string) bool { return wire.SourceID(name).Validate() == nil }

func isGroupName(name string) bool { return wire.GroupName(name).Validate() == nil }

// isInstanceName is false for a member, which Scope.Instance checks as its cluster.
func isInstanceName(name string) bool {
	id := wire.FrameDBID(name)
	_, _, member := id.SplitMember()
	return !member && id.Validate() == nil
}

func (s *Scope) equal(other *Scope) bool {
	if s == nil || other == nil {
		return s == other
	}
	return slices.Equal(s.sources, other.sources) && slices.Equal(s.instances, other.instances) && slices.Equal(s.groups, other.groups)
}

// covers reports whether the patterns match a name. If name is itself a pattern, they must
// match all that it matches, so it must equal one of them or begin like a pattern PREFIX*.
func covers(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		if !wire.IsPattern(name) {
			matches, _ := path.Match(pattern, name)
			return matches
		}
		prefix, open := strings.CutSuffix(pattern, "*")
		return name == pattern || open && !wire.IsPattern(prefix) && strings.HasPrefix(name, prefix)
	})
}

func checkCovered(kind string, patterns []string, name string) error {
	switch {
	case covers(patterns, name):
		return nil
	case len(patterns) == 0:
		return wire.Errorf(wire.CodeForbidden, "the token allows no %s", kind)
	}
	return wire.Errorf(wire.CodeForbidden, "the token does not allow %q: its %s are %s", Clip(name), kind, Clip(strings.Join(patterns, ",")))
}

// Source checks the name of a source, or a pattern of names.
func (s *Scope) Source(name string) error {
	if s == nil {
		return nil
	}
	return checkCovered("sources", s.sources, name)
}

// Sources returns the token's patterns of sources.
func (s *Scope) Sources() []string { return s.sources }

// Instances returns the token's patterns of instances.
func (s *Scope) Instances() []string { return s.instances }

// Instance checks an instance whose objects are used. A member counts as its cluster, and as its set.
func (s *Scope) Instance(id wire.FrameDBID) error {
	if s == nil {
		return nil
	}
	if cluster, _, member := id.SplitMember(); member {
		id = wire.FrameDBID(cluster)
	}

	err := checkCovered("instances", s.instances, string(id))
	if err != nil && s.setOf != nil {
		if set := s.setOf(id); set != "" && covers(s.instances, string(set)) {
			return nil
		}
	}
	return err
}

// Key checks the source of an object that belongs to one, such as a frame or a segment of a recording.
func (s *Scope) Key(key objects.Key) error {
	if s == nil {
		return nil
	}
	if source, found := keysource.Of(key); found {
		return s.Source(source)
	}
	return nil
}

// Visible removes the frames and segments of other sources from a list, in place.
func (s *Scope) Visible(list []objects.Info) []objects.Info {
	return slices.DeleteFunc(list, func(o objects.Info) bool { return s.Key(o.Key) != nil })
}

// Consume checks the sources and the group of a consumer.
func (s *Scope) Consume(in *wire.Consume) error {
	if s == nil {
		return nil
	}
	for _, name := range in.Sources {
		if err := s.Source(name); err != nil {
			return wire.InField("sources", err)
		}
	}
	if in.Group != "" {
		if err := checkCovered("groups", s.groups, string(in.Group)); err != nil {
			return wire.InField("group", err)
		}
	}
	return nil
}

// A ScopeCheck decides whether a narrow token may send a request; see Route.Narrow.
type ScopeCheck func(*gin.Context, *Scope) error

// AnyScope is for a route that reveals no source and no instance, or whose handler checks.
func AnyScope(*gin.Context, *Scope) error { return nil }

// SourceInPath checks the path parameter "source".
func SourceInPath(c *gin.Context, s *Scope) error { return s.Source(c.Param("source")) }

// InstanceInPath checks the path parameter "framedb_id".
func InstanceInPath(c *gin.Context, s *Scope) error {
	return s.Instance(wire.FrameDBID(c.Param("framedb_id")))
}

// SourcesInQuery checks each ?source=. Without one, the request asks about all sources.
func SourcesInQuery(c *gin.Context, s *Scope) error {
	q, err := QueryOf(c)
	if q.Get("source") == "" {
		return FirstError(err, s.Source("*"))
	}
	for _, name := range q["source"] {
		err = FirstError(err, s.Source(name))
	}
	return err
}

// SourcesOrAllowed is like SourcesInQuery, but accepts ?allowed instead of sources. The handler must then
// leave out the sources that the token does not allow.
func SourcesOrAllowed(c *gin.Context, s *Scope) error {
	q, err := QueryOf(c)
	if allowed, _ := ParseFlag(q, "allowed"); allowed && !q.Has("source") {
		return err
	}
	return SourcesInQuery(c, s)
}

// PrefixInQuery checks all sources that begin with ?prefix=.
func PrefixInQuery(c *gin.Context, s *Scope) error {
	q, err := QueryOf(c)
	return FirstError(err, s.Source(q.Get("prefix")+"*"))
}

// BriefOnly requires ?brief, which leaves out the lists of clusters and instances.
func BriefOnly(c *gin.Context, _ *Scope) error {
	q, _ := QueryOf(c)
	if brief, _ := ParseFlag(q, "brief"); !brief {
		return wire.Errorf(wire.CodeForbidden,
			"a narrow token may not read the status of the whole deployment: use a token without limits, or ask with ?brief")
	}
	return nil
}

// AllowedStorage removes the instances that a narrow token may not use from a list, in place.
func (s *Scope) AllowedStorage(list []*wire.PersistentInstance) []*wire.PersistentInstance {
	return slices.DeleteFunc(list, func(p *wire.PersistentInstance) bool { return s.Instance(p.ID) != nil })
}
