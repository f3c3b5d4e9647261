package main

import (
	"testing"

	"cryptoserve/api/wire"
)

func TestBudgetOmitsUnsetLimit(t *testing.T) {
	t.Parallel()
	for want, budget := range map[string]wire.GrantBudget{
		"no decryption limit":          {Seconds: 60},
		"10 records in 60 s":           {Records: 10, Seconds: 60},
		"20 bytes in 60 s":             {Bytes: 20, Seconds: 60},
		"10 records, 20 bytes in 60 s": {Records: 10, Bytes: 20, Seconds: 60},
	} {
		if got := budgetText(&budget); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
