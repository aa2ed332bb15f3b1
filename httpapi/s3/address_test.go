package s3_test

import "strings"

// The path /disk/hosts/a means another object in each style, so each answer shows how it was read.
func testHostNames(u user) {
	const path, pathStyle, hostStyle = "/disk/hosts/a", "in the bucket disk", "in the bucket mem"
	u.expect("200", "PUT", path, pathStyle)
	u.expect("200", "PUT", path, hostStyle, "Host: mem.localhost:5003")
	for host, want := range map[string]string{
		"mem.localhost": hostStyle, "MEM.n1:5003": hostStyle, "mem.s3.example.": hostStyle, "mem.frames.example": hostStyle, "mem.127.0.0.1:5003": hostStyle,
		"localhost:5003": pathStyle, "n1": pathStyle, "n1.lan": pathStyle, "[::1]:5003": pathStyle, "s3.example": pathStyle, "s3.localhost": pathStyle,
		"disk.s3.localhost": pathStyle, "other.example": pathStyle, "disk.other.example": pathStyle, "mem.framedb.svc.cluster.local": pathStyle, "mem": pathStyle,
		"mem.other.example": "s3_domains", "mem.framedb.framedb.svc": "s3_domains", "typo.localhost": "NoSuchBucket",
	} {
		if got := u.send("GET", path, "", "Host: "+host).body; !strings.Contains(got, want) {
			u.Errorf("%s: got %q, want %q", host, got, want)
		}
	}
	if body := u.expect("200", "GET", "/?prefix=disk/hosts/", "", "Host: mem.localhost").body; !strings.Contains(body, "<Key>disk/hosts/a<") {
		u.Error(body)
	}
	u.expect("InvalidRequest", "DELETE", path, "", "Host: mem.other.example")
	u.expect("204", "DELETE", path, "", "Host: mem.localhost")
	u.expect("200", "GET", path, "")
	u.token = "nat"
	u.expect("AccessDenied", "GET", "/mem/a", "", "Host: disk.localhost")
}
