package policies_test

import (
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/policies"
)

func TestReplayIncludesWhatThePolicyDenied(t *testing.T) {
	t.Parallel()
	w := testbed.New(t, testbed.SearchOwnLog)
	auditor := w.UserNamed("ann", entity.Auditor)
	w.PutPolicy(policies.PolicySpec{Name: "small", Expression: "data.size <= 10"})

	large := make([]byte, 50)
	single := &encryption.EncryptRequest{Context: "user-pii", Plaintext: large}
	if _, err := w.Engine.Encryption.Encrypt(t.Context(), w.Call(), single); err == nil {
		t.Fatal("the policy allows a large message")
	}
	batch := &encryption.BatchRequest{Context: "user-pii", Items: []encryption.BatchItem{{Data: large}}}
	if _, err := w.Engine.Encryption.EncryptBatch(t.Context(), w.Call(), batch); err == nil {
		t.Fatal("the policy allows a large batch item")
	}

	for expression, unmet := range map[string]int{"data.size <= 10": 2, "data.size <= 100": 0} {
		out, err := w.Engine.Policies.ReplayPolicy(t.Context(), auditor, &policies.PolicyReplay{Name: "small", Expression: expression})
		if err != nil || out.Judged != 2 || len(out.Unmet) != unmet {
			t.Errorf("%s: got %+v, %v, want %d of 2 requests denied", expression, out, err, unmet)
		}
	}
}
