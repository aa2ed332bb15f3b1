package s3_test

import (
	"bytes"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// MariaDB returns the bytes before a page with a wrong checksum, and no error.
func TestObjectWithAChangedBitOnDiskIsNotServed(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	e, database := &endpoint{}, mysqltest.Start(t)
	e.api = apitest.StartWith(t, func(cfg *httpapi.Config) { cfg.Tokens, e.store = openTokens(t), cfg.Objects.Store })
	var file string
	check(t, e.api.Persistent("disk", database).QueryRow("SELECT CONCAT(@@datadir, DATABASE(), '/data_table.ibd')").Scan(&file))

	u := e.user(t, "disk", "damaged")
	changedAt := map[string]int{"start": 100, "middle": 50_000, "end": 99_000}
	var places [][]byte
	for name, offset := range changedAt {
		data := random(100_000)
		u.expect("200", "PUT", name, string(data))
		places = append(places, data[offset:offset+32])
	}

	database.Stop()
	changeBits(t, file, places)
	database.Restart()

	for name := range changedAt {
		u.expect("InternalError", "GET", name, "")
		u.expect("InternalError", "GET", name, "", "Range: bytes=0-9")
		u.expect("500", "HEAD", name, "")
		if status, body := u.getByREST(name); status != http.StatusInternalServerError || !strings.Contains(body, string(wire.CodeCorrupt)) {
			t.Errorf("%s: REST answered %d with %d bytes, want 500 and %s", name, status, len(body), wire.CodeCorrupt)
		}
	}

	u.expect("PreconditionFailed", "PUT", "start", "mended", "If-None-Match: *")
	u.expect("200", "PUT", "start", "mended", "If-Match: *")
	u.expect("200", "PUT", "middle", "mended")
	u.expectObject("middle", []byte("mended"))
	u.expect("204", "DELETE", "end", "")
	u.expect("NoSuchKey", "GET", "end", "")
}

// changeBits changes one bit in each of the places of a file that have these bytes.
func changeBits(t *testing.T, file string, places [][]byte) {
	content, err := os.ReadFile(file)
	check(t, err)

	for _, place := range places {
		i := bytes.Index(content, place)
		if i < 0 {
			t.Fatalf("%s lacks the bytes of an object", filepath.Base(file))
		}
		content[i] ^= 1
	}
	check(t, os.WriteFile(file, content, 0o600))
}

func (u user) getByREST(name string) (status int, body string) {
	r, err := http.NewRequestWithContext(u.Context(), "GET", u.api.URL+"/v1/framedbs/"+u.bucket+"/objects/"+u.dir+name, nil)
	check(u.T, err)
	r.Header.Set("Authorization", "Bearer "+secretOf(u.token))

	res, err := http.DefaultClient.Do(r)
	check(u.T, err)
	defer res.Body.Close()

	data, err := io.ReadAll(res.Body)
	check(u.T, err)
	return res.StatusCode, string(data)
}
