//go:build !race

package archtest

import (
	"go/ast"
	"go/parser"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// goRedisCallers may make go-redis clients themselves.
var goRedisCallers = []string{
	"internal/memory/redismaster/goredis.go",
	"deploy/kubernetes/servers.go", "deploy/process/query.go", // each closes the one socket that it dials
	"internal/test/bench", "internal/test/testkit",
}

func TestGoRedisClientsComeFromRedismaster(t *testing.T) {
	t.Parallel()
	constructor := regexp.MustCompile(`^New\w*Client$`)

	for name, tree := range sources(t, parser.SkipObjectResolution) {
		allowed := slices.ContainsFunc(goRedisCallers, func(place string) bool { return isBelow(filepath.ToSlash(name), place) })
		if allowed || strings.HasSuffix(name, "_test.go") {
			continue
		}

		for node := range ast.Preorder(tree) {
			selector, ok := node.(*ast.SelectorExpr)
			if !ok || !constructor.MatchString(selector.Sel.Name) {
				continue
			}
			if from, ok := selector.X.(*ast.Ident); ok && from.Name == "redis" {
				t.Errorf("%s calls redis.%s, which leaks a socket for each failed login: use redismaster.NewGoRedis", name, selector.Sel.Name)
			}
		}
	}
}
