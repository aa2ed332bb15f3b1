package httpapi_test

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func TestGroupRoutesRefuseCrossSiteRequests(t *testing.T) {
	t.Parallel()
	a := newAPI(t, func(cfg *httpapiConfig) { cfg.Consumers = idleConsumers{} })
	a.store.must(t, state.CreateToken{TokenWithValue: wire.TokenWithValue{Token: wire.Token{Name: "walter", Role: "writer"}, Value: writerToken}})
	const (
		ours, rebound = "192.0.2.1:5000", "evil.example:5000"
		agent, chrome = "User-Agent", "Mozilla/5.0 (X11; Linux x86_64) Chrome/140.0.0.0"
		viewer        = "/v1/consume?source=cam&count=1"
	)
	for name, c := range map[string]struct {
		host    string
		header  []string
		allowed bool
	}{
		"curl":                        {rebound, []string{agent, "curl/8.5.0"}, true},
		"PowerShell":                  {ours, []string{agent, "Mozilla/5.0 (Windows NT 10.0) PowerShell/7.4.0"}, true},
		"the same origin":             {ours, []string{agent, chrome, "Sec-Fetch-Site", "same-origin"}, true},
		"the address bar":             {ours, []string{agent, chrome, "Sec-Fetch-Site", "none"}, true},
		"the same origin, plain HTTP": {ours, []string{agent, chrome, "Referer", "http://" + ours + "/"}, true},
		"a token, plain HTTP":         {ours, []string{agent, chrome, "Authorization", "Bearer " + writerToken}, true},
		"another site":                {ours, []string{"Sec-Fetch-Site", "cross-site", "Referer", "http://" + ours + "/"}, false},
		"another port":                {ours, []string{agent, chrome, "Sec-Fetch-Site", "same-site"}, false},
		"another port, plain HTTP":    {ours, []string{agent, chrome, "Referer", "http://192.0.2.1:8080/"}, false},
		"no referrer":                 {ours, []string{agent, chrome}, false},
		"a remembered password":       {ours, append(basic(writerToken), agent, chrome), false},
		"a script of another site":    {ours, []string{"Origin", "http://evil.example"}, false},
		"DNS rebinding":               {rebound, []string{agent, chrome, "Referer", "http://" + rebound + "/"}, false},
		"DNS rebinding with a header": {rebound, []string{agent, chrome, "Authorization", "Bearer " + writerToken}, false},
	} {
		t.Run(name, func(t *testing.T) {
			a.doAt(c.host, "GET", viewer, "", c.header...).want(t, 200)
			if r := a.doAt(c.host, "GET", viewer+"&group=detector", "", c.header...); c.allowed {
				r.want(t, 200)
			} else {
				r.refused(t, wire.CodeForbidden, "group")
			}
		})
	}
}
