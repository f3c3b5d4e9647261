package policies_test

import (
	"errors"
	"slices"
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/policies"
)

// A policy on an operation denies every use case that performs it, and no other.
func TestPolicyCoversEveryPathOfAnOperation(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	uses := keyUses(w)
	rewraps := []string{"rewrap", "rewrap a batch"}
	decrypts := []string{"decrypt", "decrypt a batch", "decrypt a stream", "key of a message"}
	encrypts := []string{"encrypt", "encrypt a batch", "encrypt a stream", "message key", "key of a message"}
	for _, c := range []struct {
		operation, expression string
		denied                []string
	}{
		{"crypto.decrypt", "false", decrypts},
		{"crypto.decrypt", "operation != 'decrypt'", decrypts},
		{"crypto.decrypt", "data.size < 0", decrypts},
		{"crypto.encrypt", "false", slices.Concat(encrypts, []string{"data key", "wrapped data key"})},
		{"crypto.rewrap", "false", rewraps},
		{"crypto.decrypt-batch", "false", []string{"decrypt a batch"}},
		{"process", "operation != 'decrypt'", decrypts},
		{"protect", "operation != 'encrypt'", encrypts},
	} {
		w.PutPolicy(policies.PolicySpec{Expression: c.expression, Operations: []string{c.operation}})
		for _, u := range uses {
			_, err := u.Run()
			if want := slices.Contains(c.denied, u.Name); errors.Is(err, fault.Forbidden) != want {
				t.Errorf("%s on %s: %s: %v, want denied: %v", c.expression, c.operation, u.Name, err, want)
			}
		}
	}
}
