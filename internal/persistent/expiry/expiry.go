// Package expiry applies the expiry rules of buckets: it reads a rule as people type it, counts what a
// rule would delete, and deletes it. It stands above storage, because rules spare the objects of jobs
// and recordings.
package expiry

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/lib/units"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

// never is the age that removes a rule.
const never = "never"

// Parse reads FOLDER=AGE. The folder may contain "=" too.
//
// Errors: ErrInvalidArgument.
func Parse(text string) (wire.ExpiryRule, error) {
	i := strings.LastIndex(text, "=")
	if i < 0 {
		return wire.ExpiryRule{}, wire.Errorf(wire.CodeInvalidArgument, "%.100q is not a rule: give FOLDER/=AGE, such as raw/=7d", text)
	}
	return RuleOf(text[:i], text[i+1:])
}

// RuleOf returns the rule for an age such as 7d, or its removal for "never".
//
// Errors: ErrInvalidArgument.
func RuleOf(folder, age string) (wire.ExpiryRule, error) {
	rule := wire.ExpiryRule{Folder: folder}

	if age != never {
		d, err := units.ParseDuration(age)
		if err != nil || d < wire.MinExpiryAge {
			return rule, wire.Errorf(wire.CodeInvalidArgument,
				"%.100q is not an age: give at least 1s, with the unit s, m, h or d, such as 7d, or %s for no rule", age, never)
		}
		rule.AgeMS = d.Milliseconds()
	}
	return rule, wire.ExpiryRules{rule}.Validate()
}

// Tightening returns those of the changes that add a rule, or shorten one.
func Tightening(old, changes wire.ExpiryRules) (stricter wire.ExpiryRules) {
	for _, change := range changes {
		before, exists := old.Of(change.Folder)
		if change.AgeMS != 0 && (!exists || change.AgeMS < before.AgeMS) {
			stricter = append(stricter, change)
		}
	}
	return stricter
}

// isSpared reports whether no rule deletes an object by its own age. Damaged metadata has no time.
func isSpared(o *objects.Info) bool {
	_, isSegment := recorded.SourceOf(o.Key)
	return o.Linked || isSegment || o.Modified.IsZero() || jobwire.IsOwn(string(o.Key), o.User)
}

// dueAt returns the time from which a rule deletes an object, if it does.
func dueAt(rule wire.ExpiryRule, o *objects.Info) (due time.Time, applies bool) {
	return o.Modified.Add(rule.Age()), strings.HasPrefix(string(o.Key), rule.Prefix()) && !isSpared(o)
}

func isDue(rule wire.ExpiryRule, o *objects.Info, now time.Time) bool {
	due, applies := dueAt(rule, o)
	return applies && !now.Before(due)
}

// Earliest returns when an object expires by its TTL or by one of the rules, or zero for never.
func Earliest(rules wire.ExpiryRules, o *objects.Info) time.Time {
	earliest := o.Expires
	for _, rule := range rules {
		if due, applies := dueAt(rule, o); applies && (earliest.IsZero() || due.Before(earliest)) {
			earliest = due
		}
	}
	return earliest
}

// Loss counts the existing objects that a rule deletes, without their jobs' results.
type Loss struct {
	// Now have reached the age already, and Later have not.
	Now, Later int
}

// String returns what follows "deletes".
func (l Loss) String() string {
	return fmt.Sprintf("%s now, and %d more at that age", findings.Count(l.Now, "object"), l.Later)
}

// Add lists a rule's folder in one bucket, and counts its objects.
func (l *Loss) Add(ctx context.Context, store *objects.Store, rule wire.ExpiryRule, now time.Time) error {
	for opts := (objects.ListOptions{Prefix: rule.Prefix(), Limit: objects.MaxPage}); ; {
		page, err := store.List(ctx, opts)
		if err != nil {
			return err
		}

		for i := range page.Objects {
			switch o := &page.Objects[i]; {
			case isDue(rule, o, now):
				l.Now++
			case !isSpared(o):
				l.Later++
			}
		}

		if page.Next == "" {
			return nil
		}
		opts.Cursor = page.Next
	}
}
