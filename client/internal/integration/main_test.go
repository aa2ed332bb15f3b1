package integration

import (
	"testing"

	"github.com/framedb/framedb/internal/testkit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }
