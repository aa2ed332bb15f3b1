package awschain

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"

	"github.com/aws/aws-sdk-go-v2/config"
)

func configFile() string {
	return cmp.Or(pathIn("AWS_CONFIG_FILE"), config.DefaultSharedConfigFilename())
}

func credentialsFile() string {
	return cmp.Or(pathIn("AWS_SHARED_CREDENTIALS_FILE"), config.DefaultSharedCredentialsFilename())
}

// pathIn returns the path in a variable. It expands a leading ~, as botocore does and Go's SDK does not.
func pathIn(variable string) string {
	path := os.Getenv(variable)
	rest, isInHome := strings.CutPrefix(path, "~/")
	if home, err := os.UserHomeDir(); isInHome && err == nil {
		return filepath.Join(home, rest)
	}
	return path
}

// s3Settings returns the settings that a profile nests below "s3 =", which Go's SDK does not provide.
func s3Settings(profile string) map[string]string {
	text, _ := os.ReadFile(configFile()) // the file is optional
	settings := map[string]string{}
	isInProfile := false
	s3Indent := -1 // negative outside the nested settings

	for line := range strings.Lines(string(text)) {
		indent := len(line) - len(strings.TrimLeft(line, " \t"))
		name, value, _ := strings.Cut(line, "=")
		name = strings.TrimSpace(name)

		switch {
		case name == "" || name[0] == '#' || name[0] == ';':
		case name[0] == '[':
			isInProfile = isSectionOf(profile, name)
			s3Indent = -1
		case s3Indent >= 0 && indent > s3Indent:
			settings[name] = strings.ToLower(strings.TrimSpace(value))
		case isInProfile && name == "s3":
			s3Indent = indent
		default:
			s3Indent = -1
		}
	}
	return settings
}

// isSectionOf reports whether a header such as "[profile work]" begins the profile.
func isSectionOf(profile, header string) bool {
	section, _, _ := strings.Cut(header[1:], "]")
	section = strings.Join(strings.Fields(section), " ")
	return section == "profile "+profile || (section == profile && profile == config.DefaultSharedConfigProfile)
}
