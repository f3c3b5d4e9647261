package console

import (
	"testing"

	"cryptoserve/api/wire"
)

func TestBudgetOmitsUnsetLimit(t *testing.T) {
	t.Parallel()
	size := sizeCell(20).Text
	for want, budget := range map[string]wire.GrantBudget{
		"no limit":                                {Seconds: 60},
		"10 records per 60 seconds":               {Records: 10, Seconds: 60},
		size + " per 60 seconds":                  {Bytes: 20, Seconds: 60},
		"10 records, " + size + " per 60 seconds": {Records: 10, Bytes: 20, Seconds: 60},
	} {
		if got := formatBudget(&budget); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
