package config

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/knadh/koanf/v2"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/awschain"
	"github.com/framedb/framedb/internal/persistent/links"
	"github.com/framedb/framedb/internal/persistent/s3client"
	"github.com/framedb/framedb/internal/persistent/s3url"
	"github.com/framedb/framedb/internal/transfer/backup"
)

const originsKey = "origins"

// Origin is an entry of the setting origins. One of its fields is set.
type Origin struct {
	// Directory is an absolute path. Links may show it, or any directory below it.
	Directory string
	S3        *backup.Target
}

// MarshalYAML returns the entry as the file has it.
func (o Origin) MarshalYAML() (any, error) {
	if o.S3 != nil {
		return o.S3, nil
	}
	return o.Directory, nil
}

// MarshalJSON is like MarshalYAML.
func (o Origin) MarshalJSON() ([]byte, error) {
	entry, _ := o.MarshalYAML()
	return json.Marshal(entry)
}

// takeOrigins is like takeTargets, for a list that also has paths.
func takeOrigins(k *koanf.Koanf) (origins []Origin, err error) {
	given := k.Get(originsKey)
	k.Delete(originsKey)

	var list []any
	switch given := given.(type) {
	case nil:
	case []any:
		list = given
	case []string: // from the environment
		for _, path := range slices.DeleteFunc(given, func(path string) bool { return path == "" }) {
			list = append(list, path)
		}
	default:
		return nil, wire.InField(originsKey, wire.Errorf(wire.CodeInvalidArgument, "invalid value: give a list, such as [/mnt/nas]"))
	}

	for i, item := range list {
		var origin Origin
		if path, isPath := item.(string); isPath {
			origin.Directory = path
		} else {
			origin.S3 = &backup.Target{}
			if err := readTarget(item, origin.S3); err != nil {
				return nil, inTarget(originsKey, i, err)
			}
		}
		origins = append(origins, origin)
	}
	return origins, nil
}

func (c *Config) checkOrigins() (wrong []error) {
	names := map[string]bool{}

	for i, origin := range c.Origins {
		var err error
		if origin.S3 != nil {
			err = c.checkS3Origin(*origin.S3, names[origin.S3.Name])
			names[origin.S3.Name] = true
		} else if !filepath.IsAbs(origin.Directory) {
			err = wire.Errorf(wire.CodeInvalidArgument, "%q is not an absolute path: give one such as /mnt/nas", origin.Directory)
		}

		if err != nil {
			wrong = append(wrong, inTarget(originsKey, i, err))
		}
	}
	return wrong
}

// checkS3Origin refuses an origin in which FrameDB writes, or that would show the bodies of other buckets.
func (c *Config) checkS3Origin(origin backup.Target, isDuplicate bool) error {
	reader, err := s3client.NewReader(origin, 1)
	if err != nil {
		return err
	}
	reader.Close()

	if err := checkNameAndKeys(origin, isDuplicate); err != nil {
		return err
	}

	for key, targets := range map[string][]backup.Target{storesKey: c.Stores, backupTargetsKey: c.BackupTargets} {
		for _, own := range targets {
			a, b := locationOf(origin), locationOf(own)
			if strings.HasPrefix(a, b) || strings.HasPrefix(b, a) {
				return wire.InField("prefix", wire.Errorf(wire.CodeInvalidArgument,
					"it overlaps %s of %s, where FrameDB writes and deletes: give the two different prefixes or buckets", own.Name, key))
			}
		}
	}
	return nil
}

// locationOf knows a server only by the spelling of its endpoint, apart from a default port.
func locationOf(t backup.Target) string {
	server := strings.TrimSuffix(s3url.ServerOf(t.Endpoint, t.Insecure), ":80") // both ports may lead to the same objects
	return strings.TrimSuffix(fmt.Sprintf("%s/%s/%s", server, t.Bucket, strings.TrimSuffix(t.Prefix, "/")), "/") + "/"
}

func (c *Config) s3Origins() (targets []backup.Target) {
	for _, origin := range c.Origins {
		if origin.S3 != nil {
			targets = append(targets, *origin.S3)
		}
	}
	return targets
}

// OriginsOf returns what the agent's links may show, and what they must never show.
func OriginsOf(c *Config) links.OriginsConfig {
	origins := links.OriginsConfig{S3: c.s3Origins(), Dev: c.Dev || c.Personal, LeavesOutReserved: c.Personal, FollowsFiles: c.Personal}
	for _, origin := range c.Origins {
		if origin.S3 == nil {
			origins.Directories = append(origins.Directories, origin.Directory)
		}
	}

	if c.Personal { // its backup targets are in no configuration
		origins.ReservedName = backup.OwnFolder
	}

	const serviceAccount = "/var/run/secrets"
	origins.Reserved = append(SecretFiles(c), c.DataDir, c.BodiesDir, c.Kubeconfig, serviceAccount)
	if slices.ContainsFunc(slices.Concat(c.BackupTargets, c.Stores, origins.S3), func(t backup.Target) bool { return t.Credentials != "" }) {
		origins.Reserved = append(origins.Reserved, awschain.SecretPaths()...)
	}
	for _, t := range c.BackupTargets {
		if t.Directory != "" {
			origins.Reserved = append(origins.Reserved, filepath.Join(t.Directory, backup.OwnFolder))
		}
	}
	return origins
}
