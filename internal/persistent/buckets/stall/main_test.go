package stall

import (
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }
