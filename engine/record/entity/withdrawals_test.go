package entity

import "testing"

func TestForcingAGrantKeepsCredentialsWithdrawn(t *testing.T) {
	grant := Entitlement{Kind: entitlesContext, Name: "cards", Use: UseEncrypt}
	mark := Withdrawals{}.Revoking([]Entitlement{grant, everyEntitlement(entitlesClientKey)})

	mark = mark.Forcing([]Entitlement{grant})
	if mark.Blocks(grant) || !mark.Blocks(ClientKeyEntitlement("stolen")) {
		t.Errorf("got %+v, want only the client keys withdrawn", mark)
	}
}
