package galera

import (
	"regexp"
	"slices"
	"strconv"
)

// Version is a series of MariaDB, such as "10.11". It is empty if it is unknown.
type Version string

var versionNumber = regexp.MustCompile(`(?:^|\bVer )((\d{1,4})\.(\d{1,4}))(?:\.|$)`)

// ParseVersion finds the series in the variable version, or in the output of mariadbd --version.
func ParseVersion(text string) Version {
	if found := versionNumber.FindStringSubmatch(text); found != nil {
		return Version(found[1])
	}
	return ""
}

// IsNewerThan is false if either is unknown. A server cannot open the database of a newer one.
func (v Version) IsNewerThan(other Version) bool {
	own, others := v.numbers(), other.numbers()
	return own != nil && others != nil && slices.Compare(own, others) > 0
}

func (v Version) numbers() []int {
	found := versionNumber.FindStringSubmatch(string(v))
	if found == nil {
		return nil
	}

	major, _ := strconv.Atoi(found[2]) // the pattern has only digits
	minor, _ := strconv.Atoi(found[3])
	return []int{major, minor}
}
