package server

import (
	"net/http"

	"cryptoserve/api/wire"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// noteOrigin records in a call whether its request says that it comes from 'cryptoserve apply'.
func noteOrigin(c *usecase.Call, h http.Header) {
	if values := h[wire.ManifestHeader]; len(values) > 0 {
		c.FromManifest(values[0] == wire.ManifestForced)
	}
}

func wireWithdrawals(w entity.Withdrawals) *wire.Withdrawals {
	if len(w.Revoked) == 0 {
		return nil
	}
	return &wire.Withdrawals{Revoked: wireEntitlements(w.Revoked), Pruned: wireEntitlements(w.Pruned)}
}

func wireEntitlements(list []entity.Entitlement) (out []wire.Entitlement) {
	for _, e := range list {
		next := wire.Entitlement{Kind: e.Kind, Name: e.Name, Use: e.Use, MaxKeys: e.MaxKeys, Claims: e.Claims}
		if e.Budget != (entity.Budget{}) {
			next.Budget = new(wire.GrantBudget(e.Budget))
		}
		out = append(out, next)
	}
	return out
}
