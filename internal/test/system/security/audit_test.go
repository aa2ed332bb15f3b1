package security

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestAuditLogRecordsCallerAndChange(t *testing.T) {
	t.Parallel()
	const admin, reader = "secret-of-the-admin", "secret-of-the-reader"
	p := agenttest.New(t)
	p.Name = "n1"
	p.Env = []string{"FRAMEDB_AUDIT_FILE=" + p.Dir}
	if err := agenttest.ContainsAll(p.RunFailing(), "audit_file", "is a directory"); err != nil {
		t.Error(err)
	}
	file := filepath.Join(p.Dir, "audit.log")
	p.Env = []string{"FRAMEDB_AUDIT_FILE=" + file, "FRAMEDB_API_TOKENS_FILE=" + agenttest.File(t, "ann admin "+admin+"\nbob reader "+reader)}
	p.StartReady()
	for _, r := range [][4]string{
		{admin, "POST", "/nodes/labelFramedbNode", `{"nodeName": "n1", "framedbName": "gpu", "password": "secret"}`},
		{reader, "DELETE", "/v1/clusters/c"},
		{reader, "GET", "/v1/clusters"},
		{"unknown", "DELETE", "/v1/clusters/c"},
	} {
		req, _ := http.NewRequest(r[1], "http://"+p.Addr()+r[2], strings.NewReader(r[3]))
		req.Header.Set("Authorization", "Bearer "+r[0])
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
	}
	p.MustStop()
	b, _ := os.ReadFile(file)
	log := string(b)
	err := agenttest.ContainsAll(log, `"token":"ann"`, `{"framedbName":"gpu","nodeName":"n1","password":"(omitted)"},"status":200`,
		`"token":"bob"`, `"method":"DELETE","path":"/v1/clusters/c","status":403`)
	if err != nil || strings.Count(log, "\n") != 2 || strings.Contains(log, "secret") {
		t.Errorf("%v\n%s", err, log)
	}
}
