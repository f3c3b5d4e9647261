package server

import (
	"net/http"

	"cryptoserve/api/wire"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// originOf returns whether a request says that it comes from 'cryptoserve apply'.
func originOf(h http.Header) command.Origin {
	switch values := h[wire.ManifestHeader]; {
	case len(values) == 0:
		return 0
	case values[0] == wire.ManifestForced:
		return command.FromForcedManifest
	default:
		return command.FromManifest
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
