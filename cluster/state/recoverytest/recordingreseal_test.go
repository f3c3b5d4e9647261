//go:build recording

package recoverytest

import (
	"slices"
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

func TestResealResults(t *testing.T) {
	f := newRuleFixture(t)
	first := f.addOperator(8)
	second := f.addOperator(9)
	f.accept(command.ChangeApprovers{At: f.now, Change: entity.ApproverChange{Add: []string{first.ID, second.ID}}})

	successor := &entity.MasterKey{Generation: 2, ActiveAt: 1, Check: statetest.JoinCheckValues()}
	for _, m := range f.site.view().ActiveMembers() {
		successor.Holders = append(successor.Holders, entity.MasterHolder{Node: m.ID, HeldAt: 1})
	}
	f.insert("masterkeys", successor)

	if custodians := f.site.view().Custodians(); custodians != nil {
		next := *custodians
		next.Keys = append(slices.Clone(next.Keys), entity.CustodianKeys{Generation: 2, Transfer: transferOf(successor)})
		f.insert("custodians", &next)
	}

	request := command.RetireMasterKey{Generation: 1, By: first.ID, At: f.now, ResealUnder: []uint32{2}}
	approval := statetest.Changed(request, func(c *command.RetireMasterKey) { c.By = second.ID })
	rejection := statetest.Changed(request, func(c *command.RetireMasterKey) { c.Rejects = f.now })

	versions := slices.DeleteFunc(f.site.view().Tenant(tenantA).Versions(), func(v *keys.Version) bool { return !v.FromDerivation() })
	batch := resealBatch(f.site.view(), versions[:1], f.now)

	f.reject("is incomplete", statetest.Changed(request, func(c *command.RetireMasterKey) { c.Abandon = true }))
	f.reject("cannot be resealed", batch)
	f.reject("request has changed", rejection)

	f.accept(request, rejection, request)
	f.reject("request has changed", request)

	f.accept(approval, approval, batch, batch) // each repetition changes nothing
}
