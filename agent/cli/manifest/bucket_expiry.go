package manifest

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/expiry"
)

// rules returns the entry's expiry rules.
func (b *bucket) rules() (wire.ExpiryRules, error) {
	var changes wire.ExpiryRules
	for _, folder := range slices.Sorted(maps.Keys(b.Expire)) {
		rule, err := expiry.RuleOf(folder, b.Expire[folder])
		if err != nil {
			return nil, err
		}
		changes = append(changes, rule)
	}

	rules := wire.ExpiryRules{}.With(changes)
	for _, change := range changes {
		if above, isCovered := rules.Covering(change.Prefix()); isCovered && change.AgeMS == 0 {
			return nil, wire.Errorf(wire.CodeInvalidArgument, "%q cannot be an exception to the rule %s: remove one of them", change.Folder, above)
		}
	}
	return rules, nil
}

// agesOf returns rules as an entry has them. The names that S3 has given them are left out.
func agesOf(rules wire.ExpiryRules) (ages map[string]string) {
	for _, rule := range rules {
		if ages == nil {
			ages = map[string]string{}
		}
		ages[rule.Folder] = rule.AgeText()
	}
	return ages
}

func withoutRules(spec wire.StorageSpec) wire.StorageSpec {
	if spec.Bodies != nil {
		bodies := *spec.Bodies
		bodies.Expire = nil
		spec.Bodies = &bodies
	}
	return spec
}

func changedRules(old, wanted wire.ExpiryRules) []Value {
	return compare("expire", jsonOf(agesOf(old)), jsonOf(agesOf(wanted)))
}

// ruleRisks has a risk for each rule that is new or shorter.
func ruleRisks(id wire.FrameDBID, old, wanted wire.ExpiryRules) (risks []risk) {
	for _, rule := range expiry.Tightening(old, wanted) {
		risks = append(risks, risk{"expire." + rule.Folder, func(ctx context.Context, inv *inventory) (string, error) {
			if inv.live.isNew(id) {
				return "", nil
			}
			store, err := inv.Objects(ctx, id)
			if err != nil {
				return "", err
			}

			var loss expiry.Loss
			if err := loss.Add(ctx, store, rule, time.Now()); err != nil || loss == (expiry.Loss{}) {
				return "", err
			}
			return loss.String(), nil
		}})
	}
	return risks
}
