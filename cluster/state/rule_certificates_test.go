package state

import (
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
)

// TestCertificateOfAnotherTenant checks that the holder of a certificate's private key displaces a tenant that
// registered the certificate first without the key.
func TestCertificateOfAnotherTenant(t *testing.T) {
	const certificate = 1 // the certificate of ten-a's application
	owner := statetest.NewApplication("ten-b", "app-owner", statetest.Orchard)
	owner.Application.Certificate = statetest.Fill(32, certificate)
	if out := applyAll(t, world(t), owner)[0]; out.Refused != fault.Conflict {
		t.Errorf("before the version is finalised: %+v", out)
	}
	db := atVersion3(t)
	squatter := func() []byte { return tenantA(db).Application(statetest.AppID("ten-a")).Certificate }
	if len(squatter()) == 0 {
		t.Fatal("the test shows nothing")
	}
	mustApply(t, db, owner)
	if got := NewView(db, 0).ApplicationByCertificate([32]byte(statetest.Fill(32, certificate))); got == nil || got.ID != "app-owner" || len(squatter()) != 0 {
		t.Errorf("the certificate belongs to %+v", got)
	}
	again := command.SetApplicationKey{Tenant: "ten-a", Application: statetest.AppID("ten-a"), KeyID: "appkey_2", Certificate: statetest.Fill(32, certificate)}
	if out := applyAll(t, db, again)[0]; out.Refused != fault.Conflict {
		t.Errorf("one that was proved gives way: %+v", out)
	}
}
