//go:build lifecycle

package lifecycletest

import (
	"cmp"
	"fmt"
	"strings"
)

// lookup is a deterministic transit operation, by whose output an application finds its rows.
type lookup struct {
	tenant, path string
	body         map[string]any
	output       string
	// mayChange is set until the first output, and from a master key rotation with RotateKeys until the next one.
	mayChange bool
}

// addLookups adds an HMAC and a convergent encryption, whose key is created on first use and replaces a deleted key.
// The output changes if any later operation brings the deleted key back.
func (w *world) addLookups(tenant string) {
	w.createDeletedKey(w.entryNode(), tenant, transitKey+"-convergent")
	input := []byte("alice@example.com")
	convergent := map[string]any{"plaintext": input, "context": []byte("email"), "convergent_encryption": true}
	w.model.lookups = append(w.model.lookups,
		&lookup{tenant: tenant, path: "transit/hmac/" + transitKey, body: map[string]any{"input": input}, mayChange: true},
		&lookup{tenant: tenant, path: "transit/encrypt/" + transitKey + "-convergent", body: convergent, mayChange: true})
}

// expectKeyRotation allows the outputs to change once for the tenants that use the master keys of an owner.
func (m *model) expectKeyRotation(owner string) {
	for _, l := range m.lookups {
		l.mayChange = l.mayChange || owner == clusterWide || owner == l.tenant
	}
}

// checkLookups verifies that a node returns the same outputs as before, unless a key rotation was requested.
func (w *world) checkLookups(n *node) error {
	for _, l := range w.model.lookups {
		data, err := w.vault(n, l.tenant, l.path, l.body)
		if err != nil {
			return fmt.Errorf("%s in %s: %w", l.path, l.tenant, err)
		}
		output := cmp.Or(data.HMAC, data.Ciphertext)
		if output != l.output && !l.mayChange { // the node may not have applied a rotation that another node has shown
			w.awaitApplied(n, l.tenant)
			if data, err = w.vault(n, l.tenant, l.path, l.body); err != nil {
				return err
			}
			output = cmp.Or(data.HMAC, data.Ciphertext)
		}
		parts := strings.Split(output, ":") // vault:VERSION:VALUE
		if len(parts) != 3 || output != l.output && !l.mayChange {
			return fmt.Errorf("%s in %s returns %q, want %q", l.path, l.tenant, output, l.output)
		}
		w.claim(fmt.Sprintf("%s of %s in %s", parts[1], l.path, l.tenant), output)
		l.output, l.mayChange = output, l.mayChange && output == l.output
	}
	return nil
}
