package s3

import (
	"cmp"
	"io"
	"net/http"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// S3 counts in days, so its calls neither show nor change a bucket's rules below a day.

// maxLifecycle limits the body of PutBucketLifecycleConfiguration, in bytes.
const maxLifecycle = 256 << 10

type lifecycleRule struct {
	ID         string
	Filter     struct{ Prefix string }
	Status     string
	Expiration struct{ Days int64 }
}

// rulesInDays returns the rules that S3 sees.
func rulesInDays(rules wire.ExpiryRules) wire.ExpiryRules {
	return slices.DeleteFunc(slices.Clone(rules), func(r wire.ExpiryRule) bool { return r.AgeMS < dayMS })
}

func lifecycleOf(rules wire.ExpiryRules) (all []lifecycleRule) {
	for _, rule := range rulesInDays(rules) {
		shown := lifecycleRule{ID: cmp.Or(rule.ID, rule.Folder), Status: "Enabled"}
		shown.Filter.Prefix = rule.Prefix()
		shown.Expiration.Days = (rule.AgeMS + dayMS - 1) / dayMS // rounded up, so that writing it back shortens no rule
		all = append(all, shown)
	}
	return all
}

// currentInstance asks the leader, because clients change rules by writing back what they have read. It
// returns an empty row for a cluster.
func (c *call) currentInstance() (*wire.PersistentInstance, error) {
	row, err := c.cfg.Control.CurrentInstance(c.ctx, wire.FrameDBID(c.bucket))
	return cmp.Or(row, &wire.PersistentInstance{}), err
}

func (c *call) getLifecycle() error {
	row, err := c.currentInstance()
	if err != nil {
		return err
	}

	result := struct{ Rule []lifecycleRule }{lifecycleOf(row.ExpiryRules())}
	if len(result.Rule) == 0 {
		return noSuchLifecycle.errorf("%.80s has no expiry rule of a day or more", c.bucket)
	}
	return c.respond("LifecycleConfiguration", result)
}

func (c *call) putLifecycle() error {
	body, err := c.payload()
	if err != nil {
		return err
	}
	data, err := io.ReadAll(io.LimitReader(body, maxLifecycle+1))
	if err != nil {
		return err
	}
	if len(data) > maxLifecycle {
		return messageTooLong.errorf("a lifecycle configuration has at most %d bytes", maxLifecycle)
	}

	rules, err := parseLifecycle(data)
	if err != nil {
		return err
	}
	return c.replaceRules(rules)
}

func (c *call) deleteLifecycle() error {
	if err := c.replaceRules(nil); err != nil {
		return err
	}

	c.writeHeader(http.StatusNoContent)
	return nil
}

func (c *call) replaceRules(rules wire.ExpiryRules) error {
	row, err := c.currentInstance()
	if err != nil {
		return err
	}

	for _, rule := range rules {
		if old, found := row.ExpiryRules().Of(rule.Folder); found && old.AgeMS < dayMS {
			return invalidRequest.errorf("the folder has the rule %s, and S3 changes no rule below a day: use `framedb bucket update --expire`", old)
		}
	}

	c.rules = rules.Replacing(rulesInDays(row.ExpiryRules()))
	switch {
	case len(c.rules) == 0:
		return nil
	case !row.Layout().IsBucket():
		return notImplemented.errorf("%.80s is a cluster or a plain instance, and only a bucket has expiry rules: give its objects a TTL", c.bucket)
	}
	return c.cfg.Control.ChangeExpiry(c.ctx, row, c.rules)
}
