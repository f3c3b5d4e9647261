package membership

import (
	"fmt"
	"strings"
	"time"

	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/usecase"
)

// Codes of the notices about key operations that affect every tenant. They cannot be accepted, so that the operator who
// caused one cannot hide it from the others.
const (
	CodeKeysRotated       = "keys-rotated"
	CodeCustodiansChanged = "custodians-changed"
)

// keyNoticePeriod is how long those notices last.
const keyNoticePeriod = 7 * 24 * time.Hour

// keyNotices reports recent bulk rotations and changes of the custodians.
func keyNotices(view usecase.View, now int64) (list []nodes.Notice) {
	recent := func(at int64) bool { return at != 0 && max(now-at, at-now) < keyNoticePeriod.Milliseconds() }

	var rotations []string
	for _, m := range view.MasterKeys() {
		if !m.RotateKeys || m.Canceled() || !recent(max(m.BeganAt, m.ActiveAt)) {
			continue
		}

		scope := "the cluster"
		if m.Tenant != "" {
			scope = "a tenant"
		}
		rotations = append(rotations, fmt.Sprintf("%d for %s at %s", m.Generation, scope, nodes.FormatMillis(m.BeganAt)))
	}

	if len(rotations) > 0 {
		list = append(list, nodes.Notice{
			Code: CodeKeysRotated,
			Detail: "An operator used --rotate-keys, which changes HMACs, convergent ciphertexts and public keys. Master " +
				"key generations: " + strings.Join(rotations, "; ") + ".",
			NextStep: "Verify that this was intended; the audit action cluster.master-key-rotate names the operator. " +
				"This notice ends after seven days.",
		})
	}
	if c := view.Custodians(); c != nil && recent(c.ChangedAt) {
		list = append(list, nodes.Notice{
			Code: CodeCustodiansChanged,
			Detail: fmt.Sprintf("The custodians were changed on a node's host at %s. The shares of ceremony %s can "+
				"recover the master keys.", nodes.FormatMillis(c.ChangedAt), c.ID),
			NextStep: "Verify that your custodians hold this ceremony's shares. If they do not, or earlier shares are " +
				"exposed, follow runbooks/removed-node.md. This notice ends after seven days.",
		})
	}
	return list
}
