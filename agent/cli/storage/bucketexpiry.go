package storage

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/shell"
	"github.com/framedb/framedb/internal/persistent/expiry"
)

// parseRules reads the values of --expire.
func parseRules(texts []string) (changes wire.ExpiryRules, err error) {
	for _, text := range texts {
		rule, err := expiry.Parse(text)
		if err != nil {
			return nil, fmt.Errorf("--expire: %w", err)
		}
		changes = append(changes, rule)
	}

	if err := changes.Validate(); err != nil {
		return nil, fmt.Errorf("--expire: %w", err)
	}
	return changes, nil
}

// confirmRules says what new and shorter rules delete, and asks in a terminal.
func confirmRules(ctx context.Context, s *command.Session, name wire.FrameDBID, changes wire.ExpiryRules) error {
	if err := checkRole(ctx, s, web.Admin); err != nil {
		return err
	}

	all, err := s.Client.PersistentInstances(ctx)
	if err != nil {
		return err
	}

	buckets := slices.DeleteFunc(all, func(p wire.PersistentInstance) bool {
		return p.Bodies == nil || p.Status.Phase == wire.PhaseRemoving || name != cmp.Or(p.Bodies.Set, p.ID)
	})
	if len(buckets) == 0 {
		return nil // the update says what is wrong with the name
	}

	old := buckets[0].ExpiryRules()
	if err := checkExceptions(s, old, changes); err != nil {
		return err
	}

	stricter := expiry.Tightening(old, changes)
	for _, rule := range stricter {
		loss, err := countLoss(ctx, s, buckets, rule)
		if err != nil {
			return err
		}
		s.Note("%s deletes %s", command.Printable(rule.String()), loss)
	}

	if len(stricter) == 0 {
		return nil
	}
	return s.Confirm(ctx, fmt.Sprintf("Set %s on %s?", command.Plural(len(stricter), "rule"), name))
}

// checkExceptions speaks up where a change looks as if it protected a folder from the rule above it.
func checkExceptions(s *command.Session, old, changes wire.ExpiryRules) error {
	result := old.With(changes)

	for _, change := range changes {
		_, existed := old.Of(change.Folder)
		earliest, isCovered := result.Covering(change.Prefix())
		isRemoval := change.AgeMS == 0

		switch {
		case isRemoval && !existed && isCovered:
			return wire.Errorf(wire.CodeInvalidArgument, "%q has no rule of its own, and no folder can be an exception to %s: "+
				"remove that rule, or move the objects out of its folder", change.Folder, earliest)
		case isRemoval && !existed:
			s.Note("%s has no rule to remove", change.Folder)
		case isCovered && (isRemoval || earliest.AgeMS < change.AgeMS):
			s.Note("warning: the objects in %s still expire by the rule %s, because the earliest rule wins", change.Folder, earliest)
		}
	}
	return nil
}

func countLoss(ctx context.Context, s *command.Session, buckets []wire.PersistentInstance, rule wire.ExpiryRule) (loss expiry.Loss, err error) {
	for _, b := range buckets {
		if err := loss.Add(ctx, objects.New(s.RestObjects(b.ID)), rule, time.Now()); err != nil {
			return loss, fmt.Errorf("nothing was changed, because the objects of %s cannot be counted: %w", b.ID, err)
		}
	}
	return loss, nil
}

func rulesLine(rules wire.ExpiryRules) string {
	return command.JoinSet(", ", command.NamesOf(rules, wire.ExpiryRule.String)...)
}

// noteFormerRules names the rules that an adoption has left out.
func noteFormerRules(s *command.Session, adopted *wire.AdoptedBucket) {
	if len(adopted.FormerExpire) == 0 {
		return
	}

	words := []string{"framedb", "bucket", "update", string(cmp.Or(adopted.Bucket.Bodies.Set, adopted.Bucket.ID))}
	for _, rule := range adopted.FormerExpire {
		words = append(words, "--expire", rule.String())
	}
	s.Note("the folder's expiry rules are not adopted, because they may have been removed since. To set them again, run %s", shell.Join(words...))
}

// rulesOf returns the expiry rules of an instance. A transfer skips no object that they cover, because
// only a put makes it young again.
func rulesOf(ctx context.Context, s *command.Session, at command.ObjectStore) (wire.ExpiryRules, error) {
	if at.Row != nil {
		return at.Row.ExpiryRules(), nil
	}
	if at.IsCluster {
		return nil, nil
	}

	all, err := s.Client.PersistentInstances(ctx) // a narrow token may only list them
	for _, p := range all {
		if p.ID == at.ID {
			return p.ExpiryRules(), nil
		}
	}
	return nil, err
}

// rulesToShow is like rulesOf, for a command that works without the rules.
func rulesToShow(ctx context.Context, s *command.Session, at command.ObjectStore) wire.ExpiryRules {
	rules, err := rulesOf(ctx, s, at)
	if err != nil {
		s.Note("warning: only TTLs are shown, because the expiry rules of %s cannot be read: %v", at.ID, err)
	}
	return rules
}
