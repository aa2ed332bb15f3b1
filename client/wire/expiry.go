package wire

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// WholeBucket is the Folder of an ExpiryRule for all objects. It is not the empty string, so that a
// forgotten field or an unset variable cannot empty a bucket.
const WholeBucket = "*"

// Limits of a bucket's expiry rules.
const (
	MaxExpiryRules = 100
	MinExpiryAge   = time.Second
	MaxExpiryAge   = 36500 * 24 * time.Hour

	maxExpiryText = 255
)

// ExpiryRule deletes the objects of a folder once they have reached an age since their last put. It
// skips linked files and recordings. A job's results are deleted together with their input.
type ExpiryRule struct {
	// Folder ends with a slash, or is WholeBucket. It is compared with the keys byte by byte.
	Folder string `json:"folder"`
	// AgeMS is the age in milliseconds. In an update, 0 removes the folder's rule.
	AgeMS int64 `json:"age_ms"`
	// ID is the name that an S3 client has given the rule. An update without one keeps it.
	ID string `json:"id,omitempty"`
}

// Prefix returns the beginning of the keys that the rule covers.
func (r ExpiryRule) Prefix() string {
	if r.Folder == WholeBucket {
		return ""
	}
	return r.Folder
}

// Age returns AgeMS as a duration.
func (r ExpiryRule) Age() time.Duration { return time.Duration(r.AgeMS) * time.Millisecond }

// AgeText returns the age as people type it, such as 7d, 90m or never.
func (r ExpiryRule) AgeText() string {
	if r.AgeMS == 0 {
		return "never"
	}

	for _, unit := range []struct {
		name   string
		length time.Duration
	}{{"d", 24 * time.Hour}, {"h", time.Hour}, {"m", time.Minute}, {"s", time.Second}} {
		if r.Age()%unit.length == 0 {
			return fmt.Sprintf("%d%s", r.Age()/unit.length, unit.name)
		}
	}
	return fmt.Sprintf("%dms", r.AgeMS)
}

// String returns the rule as the flag --expire takes it, such as raw/=7d.
func (r ExpiryRule) String() string { return r.Folder + "=" + r.AgeText() }

// ExpiryRules are the rules of a bucket, sorted by folder, or changes to them.
type ExpiryRules []ExpiryRule

// Of returns the rule that names exactly this folder.
func (rules ExpiryRules) Of(folder string) (rule ExpiryRule, found bool) {
	if i := slices.IndexFunc(rules, func(r ExpiryRule) bool { return r.Folder == folder }); i >= 0 {
		return rules[i], true
	}
	return ExpiryRule{}, false
}

// Covering returns the rule with the shortest age among those that cover a key, or all keys with a prefix.
func (rules ExpiryRules) Covering(key string) (rule ExpiryRule, found bool) {
	for _, r := range rules {
		if strings.HasPrefix(key, r.Prefix()) && (!found || r.AgeMS < rule.AgeMS) {
			rule, found = r, true
		}
	}
	return rule, found
}

// With returns a copy of the rules in which each change has replaced or removed the rule of its folder.
func (rules ExpiryRules) With(changes ExpiryRules) ExpiryRules {
	var result ExpiryRules
	for _, old := range rules {
		if _, isChanged := changes.Of(old.Folder); !isChanged {
			result = append(result, old)
		}
	}

	for _, change := range changes {
		old, _ := rules.Of(change.Folder)
		change.ID = cmp.Or(change.ID, old.ID)
		if change.AgeMS != 0 {
			result = append(result, change)
		}
	}

	slices.SortFunc(result, func(a, b ExpiryRule) int { return strings.Compare(a.Folder, b.Folder) })
	return result
}

// Replacing returns the changes that put these rules in the place of the former ones.
func (rules ExpiryRules) Replacing(former ExpiryRules) ExpiryRules {
	changes := slices.Clone(rules)
	for _, old := range former {
		if _, stays := rules.Of(old.Folder); !stays {
			changes = append(changes, ExpiryRule{Folder: old.Folder})
		}
	}
	return changes
}

// Validate returns an ErrInvalidArgument for the first bad rule or change.
func (rules ExpiryRules) Validate() error {
	var set int
	seen := map[string]bool{}

	for _, r := range rules {
		if err := r.validate(); err != nil {
			return err
		}
		if seen[r.Folder] {
			return Errorf(CodeInvalidArgument, "%q has two rules: give each folder one", r.Folder)
		}

		seen[r.Folder] = true
		if r.AgeMS != 0 {
			set++
		}
	}

	if set > MaxExpiryRules {
		return Errorf(CodeInvalidArgument, "there would be %d rules, and a bucket has at most %d: give common folders one rule", set, MaxExpiryRules)
	}
	return nil
}

// validateStored refuses a removal too, which only an update may have.
func (rules ExpiryRules) validateStored() error {
	if i := slices.IndexFunc(rules, func(r ExpiryRule) bool { return r.AgeMS == 0 }); i >= 0 {
		return Errorf(CodeInvalidArgument, "the rule for %.100q has no age: give one, or leave the rule out", rules[i].Folder)
	}
	return rules.Validate()
}

func (r ExpiryRule) validate() error {
	if err := checkExpiryFolder(r.Folder); err != nil {
		return err
	}

	switch {
	case r.AgeMS != 0 && (r.AgeMS < MinExpiryAge.Milliseconds() || r.AgeMS > MaxExpiryAge.Milliseconds()):
		return Errorf(CodeInvalidArgument, "the age for %q is out of range: give 1 second to 36500 days", r.Folder)
	case len(r.ID) > maxExpiryText || !isPlainText(r.ID):
		return Errorf(CodeInvalidArgument, "the ID of the rule for %q is not allowed: give at most %d bytes of printable UTF-8", r.Folder, maxExpiryText)
	}
	return nil
}

func checkExpiryFolder(folder string) error {
	switch {
	case folder == WholeBucket:
		return nil
	case folder == "" || folder == "/":
		return Errorf(CodeInvalidArgument, "a rule has no folder: give one such as raw/, or %s for the whole bucket", WholeBucket)
	case len(folder) > maxExpiryText || !isPlainText(folder):
		return Errorf(CodeInvalidArgument, "%.100q is not a folder: give at most %d bytes of printable UTF-8", folder, maxExpiryText)
	case strings.Contains(folder, "*"):
		return Errorf(CodeInvalidArgument, "%q is a pattern, and a rule takes a folder with all that is below it: give one such as raw/", folder)
	case !strings.HasSuffix(folder, "/"):
		return Errorf(CodeInvalidArgument, "%q is not a folder: end it with a slash, as in %q", folder, folder+"/")
	}

	for part := range strings.SplitSeq(strings.TrimSuffix(folder, "/"), "/") {
		if part == "" || part == "." || part == ".." {
			return Errorf(CodeInvalidArgument, "%q has a part that is empty, '.' or '..': give a folder such as raw/", folder)
		}
	}
	return nil
}

// ExpiryRules returns the rules of a bucket. Any other instance has none.
func (s *StorageSpec) ExpiryRules() ExpiryRules {
	if s.Bodies == nil {
		return nil
	}
	return s.Bodies.Expire
}
