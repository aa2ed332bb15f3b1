package config

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/transfer/backup"
)

func TestBackupTargetsAreChecked(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	key := filepath.Join(dir, "key")
	if err := os.WriteFile(key, []byte("word"), 0o600); err != nil {
		t.Fatal(err)
	}
	target := func(more string) string {
		return "backup_targets:\n- {name: s3, endpoint: 'h:1', bucket: backups, access_key_file: " + key + ", secret_key_file: " + key + more + "}\n"
	}
	c, err := load(t, []string{"--data-dir", dir}, nil, target(", prefix: x, region: eu-1, insecure: true"))
	want := backup.Target{Name: "s3", Endpoint: "h:1", Bucket: "backups", Prefix: "x", Region: "eu-1", AccessKeyFile: key, SecretKeyFile: key, Insecure: true}
	if err != nil || len(c.BackupTargets) != 1 || c.BackupTargets[0] != want {
		t.Fatalf("%+v, %v", c.BackupTargets, err)
	}
	if again, err := load(t, nil, nil, c.YAML()); err != nil || len(again.BackupTargets) != 1 || again.BackupTargets[0] != want {
		t.Errorf("what is printed gives %+v, %v:\n%s", again.BackupTargets, err, c.YAML())
	}
	for file, field := range map[string]string{
		"backup_targets: s3":                                    "backup_targets",
		"backup_targets: {a: 1}":                                "backup_targets.a",
		"backup_targets: [s3]":                                  "backup_targets[0]",
		target(", buckets: x"):                                  "backup_targets[0].buckets",
		target(", Prefix: x"):                                   "backup_targets[0].Prefix",
		target(", prefix: 7"):                                   "backup_targets[0].prefix",
		target(", insecure: 7"):                                 "backup_targets[0].insecure",
		target(", prefix: ../x"):                                "backup_targets[0].prefix",
		target(", ca_file: /nonexistent"):                       "backup_targets[0].ca_file",
		target("") + strings.Split(target(""), "\n")[1] + "\n":  "backup_targets[1].name",
		strings.Replace(target(""), "name: s3", "name: S3", 1):  "backup_targets[0].name",
		strings.Replace(target(""), "h:1", "http://h:1", 1):     "backup_targets[0].endpoint",
		strings.Replace(target(""), key, "/nonexistent", 1):     "backup_targets[0].access_key_file",
		strings.Replace(target(""), "bucket: backups, ", "", 1): "backup_targets[0].bucket",
	} {
		_, err := load(t, []string{"--data-dir", dir}, nil, file)
		var e *wire.Error
		if !errors.As(err, &e) || e.Field != field || e.Code.HTTPStatus() != 400 || strings.Count(err.Error(), field) != 1 {
			t.Errorf("%s\ngives %v, want one with field %s", file, err, field)
		}
	}
	_, err = load(t, []string{"--data-dir", dir}, []string{"FRAMEDB_BACKUP_TARGETS=s3"}, "")
	if wire.CodeOf(err) != wire.CodeInvalidArgument || !strings.Contains(err.Error(), "only be set in the configuration file") {
		t.Errorf("in the environment: %v", err)
	}
}

func TestStoresAreCheckedLikeBackupTargets(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	key := filepath.Join(dir, "key")
	if err := os.WriteFile(key, []byte("word"), 0o600); err != nil {
		t.Fatal(err)
	}
	entry := "- {name: ceph, endpoint: 'h:1', bucket: bodies, access_key_file: " + key + ", secret_key_file: " + key + "}\n"

	c, err := load(t, []string{"--data-dir", dir}, nil, "stores:\n"+entry)
	if err != nil || len(c.Stores) != 1 || c.Stores[0].Bucket != "bodies" || len(c.BackupTargets) != 0 {
		t.Fatalf("got %+v and %v, want one store", c.Stores, err)
	}

	for file, field := range map[string]string{
		"stores: ceph":              "stores",
		"stores:\n" + entry + entry: "stores[1].name",
		"stores:\n" + strings.Replace(entry, "bucket:", "buckets:", 1): "stores[0].buckets",
		"stores:\n" + strings.Replace(entry, key, "/nonexistent", 1):   "stores[0].access_key_file",
	} {
		if _, err := load(t, []string{"--data-dir", dir}, nil, file); err == nil || wire.AsError(err).Field != field {
			t.Errorf("%q: got %v, want an error in %s", file, err, field)
		}
	}
}

func TestBackupDirectoriesAreChecked(t *testing.T) {
	t.Parallel()
	dir, photos := t.TempDir(), t.TempDir()
	alias := filepath.Join(t.TempDir(), "alias")
	if err := os.Symlink(photos, alias); err != nil {
		t.Fatal(err)
	}
	target := func(directory string) string {
		return "origins: [" + photos + "]\nbackup_targets:\n- {name: disk, directory: " + directory + "}\n"
	}

	c, err := load(t, []string{"--data-dir", dir}, nil, target("/mnt/not-mounted"))
	if want := (backup.Target{Name: "disk", Directory: "/mnt/not-mounted"}); err != nil || c.BackupTargets[0] != want {
		t.Fatalf("got %+v and %v, want %+v", c.BackupTargets, err, want)
	}
	if _, err := load(t, nil, nil, c.YAML()); err != nil {
		t.Errorf("what is printed gives %v:\n%s", err, c.YAML())
	}

	for file, field := range map[string]string{
		target("relative"):                          "backup_targets[0].directory",
		target("/mnt/a, bucket: b"):                 "backup_targets[0].directory",
		target(photos + "/backups"):                 "backup_targets[0].directory",
		target(alias + "/backups"):                  "backup_targets[0].directory",
		target(filepath.Dir(photos)):                "backup_targets[0].directory",
		target(dir + "/backups"):                    "backup_targets[0].directory",
		"backup_targets: [{directory: /mnt/a}]":     "backup_targets[0].name",
		"stores: [{name: disk, directory: /mnt/a}]": "stores[0].directory",
	} {
		if _, err := load(t, []string{"--data-dir", dir}, nil, file); err == nil || wire.AsError(err).Field != field {
			t.Errorf("%q: got %v, want an error in %s", file, err, field)
		}
	}
}
