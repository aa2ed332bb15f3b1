package redisstore

import (
	"errors"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestRefusalWithoutReplicasNamesTheCause(t *testing.T) {
	transient, unanswered, err := classify(errors.New("NOREPLICAS Not enough good replicas to write."))

	if !transient || unanswered || wire.CodeOf(err) != wire.CodeUnavailable || !strings.Contains(err.Error(), "too few replicas") {
		t.Errorf("got %v (transient %v, unanswered %v), want a transient refusal that names the replicas", err, transient, unanswered)
	}
}
