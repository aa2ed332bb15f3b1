package smoke

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// A plain HTTP client gets each frame once, with all its metadata.
func TestPlainHTTPClientGetsEachFrameOnce(t *testing.T) {
	t.Parallel()
	p := agenttest.NewPipeline(t)
	hc := http.Client{Timeout: time.Minute}
	defer hc.CloseIdleConnections()
	get := func(query string) *http.Response {
		t.Helper()
		res, err := hc.Get("http://" + p.Addr() + "/v1/consume" + query)
		if err != nil {
			t.Fatal(err)
		}
		return res
	}
	check := func(h http.Header, from io.Reader, n int) (described wire.ConsumedFrame) {
		t.Helper()
		data, err := io.ReadAll(from)
		if err := errors.Join(err, json.Unmarshal([]byte(h.Get(wire.HeaderFrame)), &described)); err != nil {
			t.Fatal(err)
		}
		if string(data) != fmt.Sprint("frame ", n) || described.Source != "cam-1" || !strings.Contains(string(described.Meta), fmt.Sprint(n)) {
			t.Errorf("frame %d is %q, %+v", n, data, described)
		}
		return described
	}

	p.Write(2)
	res := get("?source=cam-1&last=1&count=1")
	check(res.Header, res.Body, 2)
	res.Body.Close()

	// An existing group collects frames before a consumer connects.
	p.Consume(t.Context(), client.Consume{Group: "web", KeepLast: 10}).Close()
	p.N++
	taken := time.Now().Add(-time.Minute).Truncate(time.Millisecond)
	opts := frames.PutOptions{Time: taken, Format: "bgr24", Meta: "{\"n\":3,\n\"label\":\"Käfer 🪲\"}"}
	if _, err := p.DB.Client().WriteFrameTelling(t.Context(), wire.NewFrameKey("cam-1", 0, 0, 3), "8x8", "", 1, []byte("frame 3"), opts); err != nil {
		t.Fatal(err)
	}
	p.Write(3)
	res = get("?source=cam-*&group=web&keep_last=10&count=4")
	defer res.Body.Close()
	_, params, err := mime.ParseMediaType(res.Header.Get("Content-Type"))
	if err != nil {
		t.Fatal(err)
	}
	parts := multipart.NewReader(res.Body, params["boundary"])
	for n := 3; n < 7; n++ {
		part, err := parts.NextRawPart()
		if err != nil {
			t.Fatal(err)
		}
		described := check(http.Header(part.Header), part, n)
		if n == 3 && (!described.Time.Equal(taken) || described.Format != "bgr24" || !strings.Contains(string(described.Meta), `"K\u00e4fer \ud83e\udeb2"`)) {
			t.Errorf("its writer said something else: %+v", described)
		}
	}
	if _, err := parts.NextRawPart(); err != io.EOF {
		t.Errorf("behind the last frame: %v", err)
	}

	for query, field := range map[string]string{
		"": "source", "?source=a%20b": "sources", "?source=cam-1&count=x": "count", "?source=cam-1&group=a%20b": "group",
	} {
		res := get(query)
		var failure wire.Failure
		err := json.NewDecoder(res.Body).Decode(&failure)
		res.Body.Close()
		if err != nil || res.StatusCode != http.StatusBadRequest || failure.Field != field {
			t.Errorf("%q: %s, %+v, %v", query, res.Status, failure, err)
		}
	}
}
