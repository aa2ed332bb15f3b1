package config

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"time"

	"github.com/knadh/koanf/providers/env/v2"
	"github.com/knadh/koanf/providers/posflag"
	"github.com/knadh/koanf/v2"
	"github.com/spf13/pflag"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/internal/lib/textfile"
	"github.com/framedb/framedb/internal/lib/yamlfile"
	"github.com/framedb/framedb/internal/persistent/objectcache"
)

const envPrefix = "FRAMEDB_"

// foreignEnv matches FRAMEDB_* variables that are not configuration keys. They belong to
// the command line, or Kubernetes sets them for every Service whose name begins with
// framedb.
var foreignEnv = regexp.MustCompile(`^FRAMEDB_(ADDR|CACERT|TOKEN_FILE|CONFIG|(TEST|RUN)_.*|(.+_)?SERVICE_(HOST|PORT.*)|(.+_)?PORT(_\d+_.*)?)$`)

// Flags defines the agent's flags. The matching environment variables are FRAMEDB_CONFIG,
// FRAMEDB_DATA_DIR and so on.
func Flags(f *pflag.FlagSet) {
	f.String("config", "", "configuration file, YAML (FRAMEDB_CONFIG)")
	f.Bool("dev", false, "run a single development node, on loopback unless --listen or --advertise is set; without --data-dir, it deletes all data when it stops (FRAMEDB_DEV)")
	f.String("data-dir", "", "directory for the agent's persistent state (FRAMEDB_DATA_DIR)")
	f.String("listen", "", "host:port of the REST API (FRAMEDB_LISTEN)")
	f.String("s3-listen", "", "host:port of the S3 endpoint; default: none (FRAMEDB_S3_LISTEN)")
	f.String("socket", "", "path of the agent's unix socket (FRAMEDB_SOCKET)")
	f.String("node-name", "", "identity of this node; default: the host name (FRAMEDB_NODE_NAME)")
	f.StringSlice("node-tag", nil, "tag that this node carries; repeatable (FRAMEDB_NODE_TAG)")
	f.String("advertise", "", "IP address at which other machines reach this node (FRAMEDB_ADVERTISE)")
	f.StringSlice("join", nil, "gossip address of another agent, host:port; repeatable (FRAMEDB_JOIN)")
	f.Int("expect", 0, "number of agents that bootstrap a new deployment (FRAMEDB_EXPECT)")
}

// Load merges the file, the environment and the flags that were set. It then fills in
// defaults and validates the result. environ has the format of os.Environ.
//
// Errors: ErrInvalidArgument with the key in Field; the message says where the
// value came from.
func Load(flags *pflag.FlagSet, environ []string) (Config, error) {
	file, k := koanf.New("."), koanf.New(".")
	old := formerValues{values: map[string]string{}, tags: map[wire.NodeTag]wire.NodeTag{}}
	if err := loadFile(file, configPath(flags, environ), &old); err != nil {
		return Config{}, err
	}
	configured := file.String("password_file")
	if err := loadEnv(k, environ); err != nil {
		return Config{}, err
	}
	set := posflag.ProviderWithFlag(flags, ".", k, func(f *pflag.Flag) (string, any) {
		key := strings.ReplaceAll(f.Name, "-", "_")
		if _, known := findField(key); !known || !f.Changed {
			return "", nil
		}
		return key, posflag.FlagVal(flags, f)
	})
	if err := k.Load(set, nil); err != nil {
		return Config{}, fmt.Errorf("flags: %w", err)
	}
	for _, key := range k.Keys() { // all versions read the environment and flags literally; see former
		delete(old.values, key)
	}
	if err := file.Merge(k); err != nil {
		return Config{}, err
	}
	k = file
	percents, err := takeMinFreePercents(k)
	if err != nil {
		return Config{}, err
	}
	notes := missingUnits(k)
	if err := resolveUnits(k); err != nil {
		return Config{}, err
	}
	c := Config{former: old, RedisPort: process.DefaultBasePort, SentinelPort: process.DefaultBaseSentinelPort, StoragePort: process.DefaultBaseStoragePort, SharedMemoryBytes: DefaultSharedMemory, FFmpegDirectRead: true,
		ObjectCache: objectcache.Automatic, minFreePercents: percents, extra: Extra{Notes: notes}}
	if c.BackupTargets, err = takeTargets(k, backupTargetsKey); err != nil {
		return Config{}, err
	}
	if c.Stores, err = takeTargets(k, storesKey); err != nil {
		return Config{}, err
	}
	if c.Origins, err = takeOrigins(k); err != nil {
		return Config{}, err
	}
	if err := k.Unmarshal("", &c); err != nil {
		return Config{}, wrongType(err)
	}
	if configured != "" && configured != c.PasswordFile {
		c.extra.Notes = append(c.extra.Notes, fmt.Sprintf("FRAMEDB_PASSWORD_FILE overrides password_file: the agent uses %s and ignores %s", c.PasswordFile, configured))
	}
	if err := c.expandHome(); err != nil {
		return Config{}, err
	}
	c.fillCloud(k.Exists("ephemeral_labels"))
	c.keepFormer()
	c.applyDefaults(k.Exists)
	return c, c.Validate()
}

// wrongType turns a decoding error into one that names the key and its expected type.
func wrongType(err error) error {
	var at interface { // mapstructure.DecodeError
		error
		Name() string
	}
	if !errors.As(err, &at) {
		return wire.Errorf(wire.CodeInvalidArgument, "configuration: %v", err)
	}
	expected := "one value"
	if f, known := findField(at.Name()); known {
		switch t := reflect.TypeFor[Config]().Field(f.index).Type; {
		case t == reflect.TypeFor[time.Duration]():
			expected = "a duration such as 30s"
		case t.Kind() == reflect.Int || t.Kind() == reflect.Int64:
			expected = "a whole number"
		case t.Kind() == reflect.Bool:
			expected = "true or false"
		}
	}
	return wire.InField(at.Name(), wire.Errorf(wire.CodeInvalidArgument, "invalid value: give %s", expected))
}

func configPath(flags *pflag.FlagSet, environ []string) string {
	if path, _ := flags.GetString("config"); path != "" {
		return path
	}
	for _, kv := range environ {
		if path, ok := strings.CutPrefix(kv, envPrefix+"CONFIG="); ok {
			return path
		}
	}
	return ""
}

func loadFile(k *koanf.Koanf, path string, old *formerValues) error {
	if path == "" {
		return nil
	}
	own := koanf.New(".")
	text, err := textfile.Read(path)
	if err == nil {
		err = yamlfile.NameOddSpace(text, own.Load(fileText(text), nil)) // as earlier versions read it
	}
	var literal map[string]json.RawMessage
	if err == nil && len(own.Keys()) > 0 {
		_, err = yamlfile.Decode(text, &literal)
	}
	if err != nil {
		return wire.InField("config", wire.Errorf(wire.CodeInvalidArgument, "%s: %v", path, err))
	}
	for _, key := range own.Keys() {
		if _, known := findField(key); !known {
			return yamlfile.NameOddSpace(text, unknownKey(key, path))
		}
	}
	if err := useLiteralText(own, literal, old); err != nil {
		return err
	}
	return k.Merge(own)
}

func loadEnv(k *koanf.Koanf, environ []string) error {
	var unknown, misplaced string
	err := k.Load(env.Provider(".", env.Opt{
		Prefix:      envPrefix,
		EnvironFunc: func() []string { return environ },
		TransformFunc: func(name, value string) (string, any) {
			key := strings.ToLower(strings.TrimPrefix(name, envPrefix))
			f, known := findField(key)
			switch {
			case known && f.inFile:
				misplaced = name
			case known && f.list:
				return key, strings.Split(value, ",")
			case known:
				return key, value
			case !foreignEnv.MatchString(name):
				unknown = name
			}
			return "", nil
		},
	}), nil)
	if unknown != "" {
		return unknownKey(unknown, "the environment")
	}
	if misplaced != "" {
		return wire.InField(misplaced, wire.Errorf(wire.CodeInvalidArgument, "can only be set in the configuration file"))
	}
	return err
}

func unknownKey(key, origin string) error {
	if remedy := replacementOf(strings.ToLower(strings.TrimPrefix(key, envPrefix))); remedy != "" {
		e := wire.Errorf(wire.CodeUnknownField, "%s in %s is no longer a setting: %s", key, origin, remedy)
		e.Field = key
		return e
	}

	var known []string
	for _, f := range fields() {
		known = append(known, f.key)
	}
	e := wire.Errorf(wire.CodeUnknownField, "%s in %s is unknown: known keys are %s", key, origin, strings.Join(known, ", "))
	e.Field = key
	return e
}
