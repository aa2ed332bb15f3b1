package kubernetes

import (
	"reflect"
	"strings"
	"testing"
)

// TLS changes only the mounted files, so that a switch or a renewal replaces no pod.
func TestTLSObjects(t *testing.T) {
	plain := design(t, nil).Objects()
	paths := map[string]bool{}
	for _, b := range []bundle{{pem: []byte("first"), served: true}, {pem: []byte("renewed"), served: true}, {pem: []byte("renewed")}} {
		o := design(t, func(d *Design) { d.Spec.TLS, d.bundle = b.served, b }).Objects()
		if !reflect.DeepEqual(o.Set.Spec.Template, plain.Set.Spec.Template) {
			t.Errorf("%+v changes the pod template", b)
		}
		if got := o.Secret.Data[strings.TrimPrefix(b.path(), confDir+"/")]; string(got) != string(b.pem) || paths[b.path()] {
			t.Errorf("%s holds %q, or was used before", b.path(), got)
		}
		paths[b.path()] = true
		for key, port := range map[string]string{redisConfKey: "6379", sentinelConfKey: "26379"} {
			conf := o.ConfigMap.Data[key]
			if uses := strings.Contains(conf, "\nport 0\ntls-port "+port+"\n") && strings.Contains(conf, b.path()); uses != b.served {
				t.Errorf("%s for %+v:\n%s", key, b, conf)
			}
		}
	}
}
