package objects

import (
	"io/fs"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/objecttest"
)

func TestListingsOfBucketsEqualTheModel(t *testing.T) {
	var agent httpapi.Config
	api := apitest.StartWith(t, func(cfg *httpapi.Config) { agent = *cfg })
	database := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0")
	random := testkit.Random(t)

	for _, id := range []wire.FrameDBID{"mariadb", "sqlite", "mariadb-linked", "sqlite-linked"} {
		engine, hasLinks := strings.CutSuffix(string(id), "-linked")
		t.Setenv("FRAMEDB_TEST_ENGINE", engine)
		api.Bucket(id, database)

		model := objecttest.Listings{Store: agent.Objects.Store(id), Random: rand.New(rand.NewPCG(random.Uint64(), 0))}
		if hasLinks {
			// No random key has these folders, but some share their beginnings.
			for _, folder := range []string{"a/x/", "a/y-/", "ax/"} {
				model.Present = append(model.Present, linkRandomFiles(t, api, id, folder, random)...)
			}
		}
		t.Run(string(id), model.Check)
	}
}

// linkRandomFiles returns the keys of a new link.
func linkRandomFiles(t *testing.T, api *apitest.API, id wire.FrameDBID, folder string, random *rand.Rand) (keys []string) {
	texts := map[string]string{}
	for _, name := range objecttest.RandomKeys(random, 60) {
		if name += "z"; fs.ValidPath(name) { // no directory has that letter
			texts[name] = folder + name
			keys = append(keys, folder+name)
		}
	}

	origin := linktest.NewOrigin(t)
	origin.WriteAll(texts)
	api.Link(id, folder, origin.Path)
	return keys
}
