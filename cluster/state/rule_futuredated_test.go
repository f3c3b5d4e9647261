package state

import (
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// TestFutureDatedTimes checks the corrections after a fast clock, and that version 3 applies none of them.
func TestFutureDatedTimes(t *testing.T) {
	const now, ahead = 1000, 1 << 30
	app, session := statetest.AppID("ten-a"), statetest.CodeHash(1, 1)
	for version, corrected := range map[uint32]bool{3: false, 4: true} {
		db := worldAtProtocol(t, version)
		mustApply(t, db,
			command.TouchSession{Hash: session, At: ahead}, command.TouchSession{Hash: session, At: now},
			statetest.NewRefresh("ten-a", app, "ref-ahead", 9, ahead, ahead+entity.RefreshLifetime.Milliseconds()),
			command.RevokeApplicationTokens{Tenant: "ten-a", Application: app, NotBefore: now})
		if seen := NewView(db, 0).Session(session).SeenAt; (seen == now) != corrected {
			t.Errorf("version %d: the session was last used at %d", version, seen)
		}
		if revoked := NewView(db, 0).AccessRevoked([32]byte{}, "ref-ahead"); revoked != corrected {
			t.Errorf("version %d: future-dated access tokens revoked: %v", version, revoked)
		}

		mustApply(t, db, command.RevokeApplicationTokens{Tenant: "ten-a", Application: app, NotBefore: ahead})
		b := takeBackup(t, db)
		mustApply(t, db, command.SetApplicationKey{
			Tenant: "ten-a", Application: app, KeyID: "new", PublicKey: statetest.Fill(32, 9), NotBefore: now,
		})
		for name, v := range map[string]*View{"rotation": NewView(db, 60), "restore": mustRestore(b, NewView(db, 60), now)} {
			if got := v.Application(app).NotBefore; (got == now) != corrected {
				t.Errorf("version %d: after the %s, tokens are revoked until %d", version, name, got)
			}
		}
	}
}
