package contexts

import (
	"context"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/classify"
	"cryptoserve/engine/usecase"
)

// hybridBits is the strength of the hybrid algorithms that a classification recommends, which is that of ML-KEM-768.
const hybridBits = 192

// DefaultContexts returns the built-in contexts of every new cluster, starting with "default". The contexts that are not
// meant for sensitive data are self-service, which means that developers can grant their own applications access to
// them.
//
// These values are copied into Raft commands, so changing them affects no existing context. Changing the rules of
// package classify instead would affect every manifest that omits an algorithm.
func DefaultContexts() []ContextSpec {
	var list []ContextSpec
	for _, d := range classify.Defaults() {
		spec := ContextSpec{Name: d.Name, Description: d.Description, Layers: &d.Layers}
		switch d.Name {
		case classify.DefaultName, "general":
			spec.Algorithm, spec.SelfService = algs.AES256GCM, true
		case "user-pii":
			// The recommended hybrid algorithm adds over 1 KB to each of these short values. The minimum lets an
			// administrator switch to it without editing the algorithm policy.
			spec.Algorithm, spec.MinimumBits = algs.AES256GCM, hybridBits
		}
		list = append(list, spec)
	}
	return list
}

// CreateDefaultContext implements applications.CreateDefaultContext. It acts as the appliance, because developers
// cannot create contexts.
func (s *Service) CreateDefaultContext(ctx context.Context, c *usecase.Call) error {
	_, err := s.CreateContext(ctx, s.admission.ApplianceCall(c.RequestID, c.Tenant()), DefaultContexts()[0])
	return err
}
