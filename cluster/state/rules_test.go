package state

import (
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// TestRevokesPermissions checks that exactly the commands that revoke access are classified as having to wait for the
// other nodes.
func TestRevokesPermissions(t *testing.T) {
	for _, c := range oneOfEachType() {
		switch c.(type) {
		case command.UpdateKMIPObject, command.RekeyKMIPObject, command.DestroyKMIPObject, command.DestroyKMIPObjects:
			if !RevokesPermissions(c) {
				t.Errorf("%T does not wait for the revocation fence", c)
			}
			continue // no decision about an object is cached
		}
		if RevokesPermissions(c) && !ChangesPermissions(c) {
			t.Errorf("%T takes a right and changes none", c)
		}
	}
	for _, c := range []command.Command{
		command.SetKeyDisabled{Disabled: true}, command.SetTenantStatus{Status: entity.Disabled},
		command.SetApplicationStatus{Status: entity.Disabled}, command.SetUserStatus{Status: entity.Disabled},
		command.SetContextStatus{Status: entity.Disabled}, command.SetVersionState{}, command.ScheduleTenantDeletion{},
		command.ScheduleDestruction{}, command.DecideApproval{Decision: entity.Decision{Approve: true}}, command.DeleteTenant{},
		command.ChangeSettings{}, command.ChangeApplication{}, command.SetApplicationKey{}, command.RevokeApplicationTokens{},
		command.DeleteApplication{}, command.RevokeRefresh{}, command.SetUserRoles{}, command.DeleteUser{}, command.SetPassword{},
		command.EndSession{}, command.EndSessions{}, command.PutPolicy{}, command.DeletePolicy{}, command.ChangeContext{},
		command.DeleteContext{}, command.DestroyVersion{}, command.SetMinimumVersion{}, command.RemoveMember{}, command.ResetMembers{},
		command.RemovePasskey{}, command.RevokeAccess{}, command.ContainApplication{}, command.ContainUser{}, command.ContainNode{},
		command.RemoveClientKey{}, command.SetIssuerKeys{}, command.DeleteIssuer{}, command.DeleteBinding{},
		command.RevokeCredential{},
	} {
		if !RevokesPermissions(c) || !RevokesPermissions(statetest.ByOwner(c)) || !RevokesPermissions(command.Once{Command: statetest.Encoded(statetest.ByOwner(c))}) {
			t.Errorf("%T does not wait", c)
		}
	}
	if !RevokesPermissions(command.Guarded{Command: []byte{0xff}}) || !RevokesPermissions(command.Once{Command: []byte{0xff}}) {
		t.Error("what cannot be read is taken for harmless")
	}
	for _, c := range []command.Command{
		command.SetKeyDisabled{}, command.SetTenantStatus{Status: entity.Enabled}, statetest.LeaseOne, command.RotateContext{}, command.Tick{},
		command.ScheduleDestruction{Cancel: true}, command.DecideApproval{}, command.CreateUser{}, command.UpdateMember{},
	} {
		if RevokesPermissions(c) {
			t.Errorf("%T waits", c)
		}
	}
}

// A node finds unsaved removals by the effect removesMembers. Any rule that revokes by changing the members needs it.
func TestRulesThatRemoveMembersSaySo(t *testing.T) {
	for commandType, r := range rules {
		revokesMember := r.effects&changesCluster != 0 && r.effects&revokesPermissions != 0
		if declared := r.effects&removesMembers != 0; declared != revokesMember {
			t.Errorf("%v: got removesMembers = %t, want %t", commandType, declared, revokesMember)
		}
	}
}
