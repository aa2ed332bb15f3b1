package process

import (
	"errors"
	"testing"

	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

func TestFormerDatabaseIsNotGivenUpForAFullDisk(t *testing.T) {
	for log, want := range map[string]bool{
		"2026-11-30 19:33:06 0 [ERROR] InnoDB: preallocating 12582912 bytes for file ./ibtmp1 failed with error 28": true,
		"2026-11-30 19:33:06 0 [ERROR] InnoDB: Header page consists of zero bytes in datafile: ./ibdata1":           false,
	} {
		if err := explainFormer(log); errors.Is(err, sqlstore.ErrFormerUntried) != want {
			t.Errorf("got %v, want another try: %v", err, want)
		}
	}
}
