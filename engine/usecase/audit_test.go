package usecase

import (
	"testing"

	"cryptoserve/engine/audit"
)

// emptyLog keeps nothing.
type emptyLog struct{}

func (emptyLog) Append(*audit.Record) (audit.Receipt, error) { return audit.Receipt{}, nil }

// TestRecordsStayOnTheStack: the record of a use case is not moved to the heap by the call of an interface.
func TestRecordsStayOnTheStack(t *testing.T) {
	b := &Base{audit: emptyLog{}}
	if n := testing.AllocsPerRun(100, func() {
		r := audit.Record{Action: "crypto.encrypt"}
		if _, err := b.appendCopy(&r); err != nil {
			t.Error(err)
		}
	}); n > 0 {
		t.Errorf("%v allocations for a record", n)
	}
}
