package config

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestOriginsHaveDirectoriesAndS3(t *testing.T) {
	key := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(key, []byte("word"), 0o600); err != nil {
		t.Fatal(err)
	}
	target := func(name, prefix string) string {
		return fmt.Sprintf("{name: %s, endpoint: 's3.example', bucket: lake, prefix: '%s', access_key_file: %s, secret_key_file: %[3]s}", name, prefix, key)
	}
	dev := []string{"--dev"}

	c, err := load(t, dev, nil, "origins: [/mnt/nas, "+target("lake", "raw")+"]\nstores: ["+target("own", "raw-bodies")+"]")
	if got := OriginsOf(&c); err != nil || !slices.Equal(got.Directories, []string{"/mnt/nas"}) || len(got.S3) != 1 || !slices.Contains(got.Reserved, key) {
		t.Fatalf("got %+v and %v, want a directory, and an entry in S3 whose key is reserved", got, err)
	}
	if again, err := load(t, dev, nil, c.YAML()); err != nil || !reflect.DeepEqual(again.Origins, c.Origins) {
		t.Errorf("got %+v and %v from the effective configuration, want %+v", again.Origins, err, c.Origins)
	}

	c, err = load(t, dev, []string{"FRAMEDB_ORIGINS=/a,/b"}, "")
	if got := OriginsOf(&c).Directories; err != nil || !slices.Equal(got, []string{"/a", "/b"}) {
		t.Errorf("got %q and %v from the environment, want /a and /b", got, err)
	}

	for file, want := range map[string]string{
		"origins: /mnt/nas":    "give a list",
		"origins: [photos]":    "origins[0]",
		"origins: [{path: a}]": "origins[0].path",
		"origins: [/a, " + target("a", "") + ", " + target("a", "") + "]":                   "origins[2].name",
		"origins: [" + target("a", "") + "]\nstores: [" + target("b", "x") + "]":            "overlaps b of stores",
		"origins: [" + target("a", "x/y") + "]\nbackup_targets: [" + target("b", "x") + "]": "overlaps b of backup_targets",
	} {
		if _, err := load(t, dev, nil, file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", file, err, want)
		}
	}
}

func TestOriginsNeverShowTheFilesOfAWSsChain(t *testing.T) {
	t.Setenv("HOME", "/secrets")
	secrets := []string{"/secrets/.aws"}
	for _, name := range []string{"SHARED_CREDENTIALS", "CONFIG", "WEB_IDENTITY_TOKEN", "CONTAINER_AUTHORIZATION_TOKEN"} {
		t.Setenv("AWS_"+name+"_FILE", "/secrets/"+name)
		secrets = append(secrets, "/secrets/"+name)
	}

	for _, key := range []string{"origins", "stores", "backup_targets"} {
		c, err := load(t, []string{"--dev"}, nil, key+": [{name: lake, endpoint: '127.0.0.1:1', bucket: lake, credentials: aws}]")
		for _, secret := range secrets {
			if got := OriginsOf(&c).Reserved; !slices.Contains(got, secret) {
				t.Errorf("%s: got %q and %v, want %s among them", key, got, err, secret)
			}
		}
	}
}
