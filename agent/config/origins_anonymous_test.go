package config

import (
	"strings"
	"testing"
)

func TestAnonymousAccessIsOnlyForOrigins(t *testing.T) {
	dev := []string{"--dev"}
	const entry = "[{name: open, endpoint: s3.example, bucket: data, anonymous: true"

	c, err := load(t, dev, nil, "origins: "+entry+"}]")
	if err != nil || !OriginsOf(&c).S3[0].Anonymous {
		t.Errorf("got %v, want an anonymous origin", err)
	}

	for file, field := range map[string]string{
		"stores: " + entry + "}]":                       "stores[0].anonymous",
		"backup_targets: " + entry + "}]":               "backup_targets[0].anonymous",
		"origins: " + entry + ", access_key_file: /a}]": "origins[0].anonymous",
	} {
		if _, err := load(t, dev, nil, file); err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("%s: got %v, want an error of %s", file, err, field)
		}
	}
}
