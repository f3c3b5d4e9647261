package server

import (
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/inventory"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/compliance"
)

func (s *Server) listInventory(x *exchange) error {
	module := algs.RunningModule()
	return respondList(x, "keys", s.config.Engine.Compliance.Inventory, func(k inventory.Key) wire.InventoryKey {
		return wireInventoryKey(&k, module)
	})
}

func wireInventoryKey(k *inventory.Key, module algs.Module) wire.InventoryKey {
	const unknown = "unknown"
	row := k.Algorithm
	out := wire.InventoryKey{
		ID: k.ID, Kind: k.Kind, Name: k.Name, Context: k.Context, Version: k.Version, Count: k.Count, Origin: k.Origin,
		Algorithm: string(row.Name), Protection: k.Protection.String(), State: k.State.String(), Active: k.Protects,
		ApprovedAlgorithm: unknown, RunsIn: k.Runs().String(), QuantumSafe: unknown, Usage: "not-tracked",
	}
	if row.Runs != algs.RunsUnknown || row.SecurityBits != 0 {
		out.Class, out.SecurityBits, out.ApprovedAlgorithm = row.Class.String(), int(row.SecurityBits), row.Approval.String()
		if out.QuantumSafe = "no"; row.QuantumSafe {
			out.QuantumSafe = "yes"
		}
		out.ValidatedModule = k.Protection == keys.Host && row.Validated(module)
	}
	if k.Origin == inventory.External {
		out.Protection = inventory.External
	}
	if k.Usability != nil {
		out.Usability = wireUsability(*k.Usability)
	}
	if k.TransitFormat {
		out.CiphertextFormat, out.KeyCommitment = "transit", "no"
	}
	if k.CreatedAt != 0 {
		out.CreatedAt = formatUnixMilli(k.CreatedAt)
	}
	if k.LastUse != 0 {
		out.Usage, out.LastUsedAt = "recorded", formatUnixMilli(k.LastUse)
	} else if k.Tracked {
		out.Usage = "none-recorded"
	}
	return out
}

func (s *Server) checkFIPS(x *exchange) error {
	var q compliance.FIPSQuery
	var since time.Time
	err := parseQuery(x.r.URL.RawQuery, &queryParams{
		flags: map[string]*bool{"validated_only": &q.ValidatedOnly}, times: map[string]*time.Time{"since": &since},
	})
	if err != nil {
		return err
	}
	q.Since = max(0, since.UnixMilli())
	return respondAs(x, wireFIPSCheck)(s.config.Engine.Compliance.CheckFIPS(x.r.Context(), &x.call, q))
}

func wireFIPSCheck(r *compliance.FIPSReport) wire.FIPSCheck {
	out := wire.FIPSCheck{Result: "ready", Omitted: r.Omitted, Failed: r.Failed, NotChecked: r.NotChecked}
	for _, issue := range r.Issues {
		out.Issues = append(out.Issues, wire.FIPSIssue(issue))
	}
	for _, t := range r.Tenants {
		out.Tenants = append(out.Tenants, wire.FIPSTenant{
			Tenant: t.Tenant, Users: t.Counts[inventory.KindUser], Contexts: t.Counts[inventory.KindContext],
			Keys:     t.Counts[inventory.KindKey] + t.Counts[inventory.KindLegacy] + t.Counts[inventory.KindKMIP],
			Policies: t.Counts[inventory.KindPolicy], Applications: t.Counts[inventory.KindApplication],
		})
	}
	if len(r.Issues)+len(r.Tenants) > 0 {
		out.Result = "blocked"
	} else if len(r.Failed) > 0 {
		out.Result = "incomplete"
	}
	return out
}
