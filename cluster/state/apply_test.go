package state

import (
	"reflect"
	"slices"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/tools/dev/testenv"
)

func seeded(t testing.TB) *memdb.MemDB {
	t.Helper()
	db := New()
	for i, out := range applyAll(t, db, statetest.Seed()...) {
		if out.Refused != 0 {
			t.Fatalf("command %d of the seed: %+v", i, out)
		}
	}
	return db
}

func TestApplyRefuses(t *testing.T) {
	hash := func(b byte) [32]byte { return [32]byte(statetest.Fill(32, b)) }
	pear := func(change func(*command.CreateContext)) command.Command {
		return statetest.Changed(statetest.NewContext("ten-a", "pear", statetest.KeyID("pear", 9)), change)
	}
	for name, c := range map[string]struct {
		command command.Command
		want    fault.Kind
	}{
		"cluster: a second":   {statetest.NewCluster(), fault.Conflict},
		"tenant: used id":     {statetest.Changed(statetest.NewTenant("ten-a"), func(c *command.CreateTenant) { c.Tenant.Name = "new" }), fault.Conflict},
		"tenant: used name":   {statetest.Changed(statetest.NewTenant("ten-z"), func(c *command.CreateTenant) { c.Tenant.Name = "name of ten-a" }), fault.Conflict},
		"tenant: no id":       {statetest.NewTenant(""), fault.Malformed},
		"tenant: zero byte":   {statetest.NewTenant("a\x00b"), fault.Malformed},
		"tenant: no name":     {statetest.Changed(statetest.NewTenant("ten-z"), func(c *command.CreateTenant) { c.Tenant.Name = "" }), fault.Malformed},
		"tenant: no status":   {statetest.Changed(statetest.NewTenant("ten-z"), func(c *command.CreateTenant) { c.Tenant.Status = 0 }), fault.Malformed},
		"context: used name":  {statetest.NewContext("ten-a", "apple", statetest.KeyID("apple", 9)), fault.Conflict},
		"context: no tenant":  {statetest.NewContext("ten-z", "pear", statetest.KeyID("pear", 9)), fault.NotFound},
		"context: used key":   {statetest.NewContext("ten-b", "apple", statetest.KeyID("apple", 3)), fault.Conflict},
		"context: bad name":   {statetest.NewContext("ten-a", "Pear", statetest.KeyID("pear", 9)), fault.Malformed},
		"context: bad format": {pear(func(c *command.CreateContext) { c.Context.Format = 2 }), fault.Malformed},
		"context: number 2": {pear(func(c *command.CreateContext) {
			c.Version.Number, c.Context.Versions = 2, 2
		}), fault.Conflict},
		"context: two versions":        {pear(func(c *command.CreateContext) { c.Context.Versions = 2 }), fault.Malformed},
		"context: other active key":    {pear(func(c *command.CreateContext) { c.Context.ActiveKey = statetest.KeyID("pear", 8) }), fault.Malformed},
		"context: version not active":  {pear(func(c *command.CreateContext) { c.Version.State = keys.PreActivation }), fault.Malformed},
		"context: version used":        {pear(func(c *command.CreateContext) { c.Version.Leased = 1 }), fault.Malformed},
		"context: version ended":       {pear(func(c *command.CreateContext) { c.Version.DeactivatedAt = 1 }), fault.Malformed},
		"context: version of another":  {pear(func(c *command.CreateContext) { c.Version.Context = "apple" }), fault.Malformed},
		"context: other tenant's":      {pear(func(c *command.CreateContext) { c.Version.Tenant = "ten-b" }), fault.Malformed},
		"context: key id of another":   {statetest.NewContext("ten-a", "pear", statetest.KeyID("apple", 9)), fault.Malformed},
		"context: no salt":             {pear(func(c *command.CreateContext) { c.Version.Salt = nil }), fault.Malformed},
		"context: salt, deterministic": {pear(func(c *command.CreateContext) { c.Context.Derivation = entity.Deterministic }), fault.Malformed},
		"context: bad version":         {pear(func(c *command.CreateContext) { c.Version.Bits = 128 }), fault.Malformed},
		"rotate: same number":          {statetest.Rotation(1, 9), fault.Conflict},
		"rotate: number too high":      {statetest.Rotation(3, 9), fault.Conflict},
		"rotate: used key":             {statetest.Rotation(2, 3), fault.Conflict},
		"rotate: no context":           {command.RotateContext{Version: statetest.NewVersion("ten-a", "pear", 2, statetest.KeyID("pear", 9))}, fault.NotFound},
		"rotate: other tenant":         {command.RotateContext{Version: statetest.NewVersion("ten-b", "apple", 2, statetest.KeyID("apple", 9))}, fault.NotFound},
		"rotate: not active":           {statetest.Changed(statetest.Rotation(2, 9), func(c *command.RotateContext) { c.Version.State = keys.Suspended }), fault.Malformed},
		"rotate: no salt":              {statetest.Changed(statetest.Rotation(2, 9), func(c *command.RotateContext) { c.Version.Salt = nil }), fault.Malformed},
		"application: used id":         {statetest.NewApplication("ten-b", "app-1"), fault.Conflict},
		"application: no tenant":       {statetest.NewApplication("ten-z", "app-2"), fault.NotFound},
		"application: no id":           {statetest.NewApplication("ten-a", ""), fault.Malformed},
		"application: no status":       {statetest.Changed(statetest.NewApplication("ten-a", "app-2"), func(c *command.CreateApplication) { c.Application.Status = 7 }), fault.Malformed},
		"application: no such context": {statetest.NewApplication("ten-a", "app-2", "apple", "pear"), fault.NotFound},
		"application: other tenant's":  {statetest.NewApplication("ten-b", "app-2", "apple"), fault.NotFound},
		"application: granted twice":   {statetest.NewApplication("ten-a", "app-2", "apple", "apple"), fault.Malformed},
		"user: used id":                {statetest.Changed(statetest.NewUser("ten-b", "usr-1"), func(c *command.CreateUser) { c.User.Name = "new" }), fault.Conflict},
		"user: used name":              {statetest.Changed(statetest.NewUser("ten-a", "usr-2"), func(c *command.CreateUser) { c.User.Name = "name of usr-1" }), fault.Conflict},
		"user: no tenant":              {statetest.NewUser("ten-z", "usr-2"), fault.NotFound},
		"user: no id":                  {statetest.NewUser("ten-a", ""), fault.Malformed},
		"user: no status":              {statetest.Changed(statetest.NewUser("ten-a", "usr-2"), func(c *command.CreateUser) { c.User.Status = 0 }), fault.Malformed},
		"session: used":                {statetest.NewSession("ten-a", "usr-1", 1, 30, 40), fault.Conflict},
		"session: no user":             {statetest.NewSession("ten-a", "usr-9", 2, 30, 40), fault.NotFound},
		"session: other tenant":        {statetest.NewSession("ten-b", "usr-1", 2, 30, 40), fault.NotFound},
		"session: ends at once":        {statetest.NewSession("ten-a", "usr-1", 2, 30, 30), fault.Malformed},
		"refresh: used":                {statetest.NewRefresh("ten-a", "app-1", "ref-1", 2, 30, 40), fault.Conflict},
		"refresh: no application":      {statetest.NewRefresh("ten-a", "app-9", "ref-2", 2, 30, 40), fault.NotFound},
		"refresh: other tenant":        {statetest.NewRefresh("ten-b", "app-1", "ref-2", 2, 30, 40), fault.NotFound},
		"refresh: no id":               {statetest.NewRefresh("ten-a", "app-1", "", 2, 30, 40), fault.Malformed},
		"refresh: ends at once":        {statetest.NewRefresh("ten-a", "app-1", "ref-2", 2, 30, 30), fault.Malformed},
		"refresh: rotated before":      {statetest.Changed(statetest.NewRefresh("ten-a", "app-1", "ref-2", 2, 30, 40), func(c *command.CreateRefresh) { c.Family.Generation = 1 }), fault.Malformed},
		"refresh: revoked before":      {statetest.Changed(statetest.NewRefresh("ten-a", "app-1", "ref-2", 2, 30, 40), func(c *command.CreateRefresh) { c.Family.Revoked = true }), fault.Malformed},
		"rotate refresh: unknown":      {command.RotateRefresh{Family: "ref-9", Presented: hash(1), Next: hash(2), At: 11, ExpiresAt: 40}, fault.Unauthenticated},
		"rotate refresh: expired":      {command.RotateRefresh{Family: "ref-1", Presented: hash(1), Next: hash(2), At: 21, ExpiresAt: 40}, fault.Unauthenticated},
		"rotate refresh: same token":   {command.RotateRefresh{Family: "ref-1", Presented: hash(1), Next: hash(1), At: 11, ExpiresAt: 40}, fault.Malformed},
		"rotate refresh: ends at once": {command.RotateRefresh{Family: "ref-1", Presented: hash(1), Next: hash(2), At: 11, ExpiresAt: 11}, fault.Malformed},
		"lease: unknown key":           {command.LeaseUsage{Key: "key_none_0000000000000000", Count: 1}, fault.NotFound},
	} {
		t.Run(name, func(t *testing.T) {
			db := seeded(t)
			before := NewView(db, 0).Digest()
			out := applyAll(t, db, c.command)[0]
			if out.Refused != c.want || out.Detail == "" {
				t.Fatalf("outcome %+v, want %s", out, c.want.Code())
			}
			if NewView(db, 0).Digest() != before {
				t.Fatal("a refused command changed the state")
			}
		})
	}
}

func TestFirstCommandMustBeTheCluster(t *testing.T) {
	db := New()
	empty := NewView(db, 0).Digest()
	for _, c := range statetest.Seed()[1:] {
		if out := applyAll(t, db, c)[0]; out.Refused != fault.Conflict {
			t.Errorf("%T: got %+v, want Conflict", c, out)
		}
	}
	if NewView(db, 0).Digest() != empty {
		t.Fatal("the state changed")
	}
	if out := applyAll(t, db, statetest.Changed(statetest.NewCluster(), func(c *command.CreateCluster) { c.Cluster.ID = "" }))[0]; out.Refused != fault.Malformed {
		t.Fatalf("a cluster without id: %+v", out)
	}
}

// oneOfEachType returns at least one command of every type.
func oneOfEachType() []command.Command {
	return slices.Concat(statetest.Seed(), seedKeys(), statetest.FullTenant("ten-z", 9), []command.Command{
		statetest.Rotation(2, 9), command.RotateRefresh{}, command.LeaseUsage{}, command.RotateKey{}, command.SetKeyDisabled{},
		statetest.ByOwner(command.LeaseUsage{}), command.SetTenantStatus{}, command.ScheduleTenantDeletion{}, command.DeleteTenant{},
		command.ChangeApplication{}, command.SetApplicationStatus{}, command.SetApplicationKey{}, command.RevokeApplicationTokens{},
		command.DeleteApplication{}, command.RevokeRefresh{}, command.SetUserRoles{}, command.SetUserStatus{}, command.DeleteUser{},
		command.SetPassword{}, command.TouchSession{}, command.EndSession{}, command.EndSessions{}, command.DropInvitation{}, command.DropImport{},
		command.AcceptInvitation{}, command.RedeemDevice{}, command.DeletePolicy{}, command.ChangeContext{},
		command.SetContextStatus{}, command.DeleteContext{}, command.SetVersionState{}, command.ScheduleDestruction{},
		command.DestroyVersion{}, command.SetMinimumVersion{}, command.SetKeyRotation{}, command.DecideApproval{},
		command.CancelApproval{}, command.Tick{}, command.Once{ID: [16]byte{1}, Command: statetest.Encoded(command.LeaseUsage{})}, statetest.NewMember("node-1"),
		command.SetStandby{}, command.GuardedApplication{Command: statetest.Encoded(command.LeaseUsage{})},
		command.UpdateMember{}, command.RemoveMember{}, command.FinalizeVersion{}, command.ResetMembers{},
		command.AddPasskey{}, command.UsePasskey{}, command.RemovePasskey{}, command.SetBackupSchedule{}, command.RecordBackup{}, command.DestroyLegacy{},
		command.CancelLegacyDestruction{}, command.ShredLegacy{}, command.PostponeDeletions{},
		command.RevokeAccess{}, command.ContainApplication{}, command.ContainUser{}, command.ContainNode{}, command.SetCustodians{},
		command.BeginMasterKey{}, command.AskMasterKey{}, command.GiveMasterKey{}, command.HoldMasterKey{}, command.ActivateMasterKey{},
		command.CancelRotation{}, command.LoseMasterKey{}, command.WaiveStandbys{}, command.SetUserDeparted{},
		command.DeleteOrphanedKey{}, command.ConfirmKeyDeletions{},
		command.PrepareAuthority{}, command.UseAuthority{}, command.ResealKeys{}, command.RetireMasterKey{}, command.DropMasterKey{}, command.RecordDiskGeneration{}, command.RecordCheckpoint{},
		command.CreateServiceUser{}, command.IssueCredential{}, command.RevokeCredential{},
		command.CreateTransitKey{}, command.AddTransitVersions{}, command.ConfigureTransitKey{}, command.DeleteTransitKey{},
		command.SetAuditHold{}, command.ReleaseAuditHold{}, command.AddClientKey{}, command.RemoveClientKey{},
		command.RenewOpaqueToken{}, command.RevokeOpaqueToken{}, command.PurgeOpaqueTokens{},
		command.DeleteSecretStore{}, command.SetSecretMetadata{}, command.SetSecretDeleted{},
		command.ShredSecrets{}, command.ConfigureSecretStore{}, command.ImportSecret{},
		command.StoreCertificates{}, command.LabelSigningObject{}, command.DeleteSigningObject{}, command.WithdrawVersion{},
		command.CreateKMIPObjects{}, command.UpdateKMIPObject{}, command.RekeyKMIPObject{}, command.MarkKMIPObjectRead{},
		command.DestroyKMIPObject{}, command.DestroyKMIPObjects{}, command.RecoverKMIPObject{}, command.ExpireKMIPLocks{},
		command.EnrollKMIPClient{}, command.RenewKMIPCertificate{},
		command.CreateIssuer{}, command.SetIssuerKeys{}, command.DeleteIssuer{}, command.CreateBinding{}, command.DeleteBinding{},
	}, statetest.MembershipCommands(), []command.Command{
		command.DropJoinInvitation{}, command.BeginRestore{}, command.RestoreRecords{}, command.FinishRestore{},
		command.SetBackupReview{}, command.SetAcceptedFinding{}, command.ChangeApprovers{}, command.SetConsent{},
		command.RenewHistory{}, command.ForkAfterLoss{}, command.ResealSettings{}, command.RecordSubmission{},
		command.StartHistory{}, command.SetClusterSettings{}, command.RequestClusterSettings{}, command.DecideClusterSettings{},
	})
}

// TestApplyKnowsEveryType checks that apply handles every command type that can be decoded.
func TestApplyKnowsEveryType(t *testing.T) {
	testenv.Convention(t)
	seen := map[reflect.Type]bool{}
	for _, c := range oneOfEachType() {
		seen[reflect.TypeOf(c)] = true
		applyAll(t, seeded(t), c)
	}
	for _, kind := range command.Kinds() {
		if !seen[kind] {
			t.Errorf("add a %v to oneOfEachType", kind)
		}
	}
}

func TestRotate(t *testing.T) {
	db := seeded(t)
	if out := applyAll(t, db, statetest.Rotation(2, 8), statetest.Rotation(3, 9)); out[0].Refused != 0 || out[1].Refused != 0 {
		t.Fatalf("rotations: got %+v, want both to succeed", out)
	}
	v := NewView(db, 0).Tenant("ten-a")
	ctx := v.Context("apple")
	if ctx.ActiveKey != statetest.KeyID("apple", 9) || ctx.Versions != 3 {
		t.Fatalf("context: got %+v, want 3 versions with the newest active", ctx)
	}
	for key, want := range map[int]struct {
		state keys.State
		at    int64
	}{3: {keys.Deactivated, 2000}, 8: {keys.Deactivated, 3000}, 9: {keys.Active, 0}} {
		got := v.Version(statetest.KeyID("apple", key))
		if got.State != want.state || got.DeactivatedAt != want.at {
			t.Errorf("version %d: %+v", key, got)
		}
	}
}

// TestRotateAwayFromACompromisedVersion checks that rotation succeeds although a compromised version cannot be
// deactivated.
func TestRotateAwayFromACompromisedVersion(t *testing.T) {
	db := seeded(t)
	txn := db.Txn(true)
	v := statetest.NewVersion("ten-a", "apple", 1, statetest.KeyID("apple", 3))
	v.State = keys.Compromised
	put(txn, tableVersions, &v)
	txn.Commit()
	if out := applyAll(t, db, statetest.Rotation(2, 8))[0]; out.Refused != 0 {
		t.Fatalf("outcome: got %+v, want success", out)
	}
	if got := NewView(db, 0).Tenant("ten-a").Version(statetest.KeyID("apple", 3)); got.State != keys.Compromised || got.DeactivatedAt != 0 {
		t.Fatalf("key version: got %+v, want Compromised with DeactivatedAt 0", got)
	}
}

func TestDeterministicContext(t *testing.T) {
	c := statetest.Changed(statetest.NewContext("ten-a", "pear", statetest.KeyID("pear", 9)), func(c *command.CreateContext) {
		c.Context.Derivation, c.Version.Salt = entity.Deterministic, nil
	})
	db := seeded(t)
	if out := applyAll(t, db, c)[0]; out.Refused != 0 {
		t.Fatalf("outcome: got %+v, want success", out)
	}
}

func TestSessionsThatEndedAreDropped(t *testing.T) {
	db := seeded(t) // usr-1 has a session from 10 to 20
	applyAll(t, db, statetest.NewUser("ten-a", "usr-2"), statetest.NewSession("ten-a", "usr-2", 2, 1, 5))
	has := func(b byte) bool { return NewView(db, 0).Session([32]byte(statetest.Fill(32, b))) != nil }
	applyAll(t, db, statetest.NewSession("ten-a", "usr-1", 3, 20, 30))
	if !has(1) || !has(2) || !has(3) {
		t.Fatal("a session went before its end, or one of another user went")
	}
	applyAll(t, db, statetest.NewSession("ten-a", "usr-1", 4, 21, 40))
	if has(1) || !has(2) || !has(3) || !has(4) {
		t.Fatal("what ended was kept, or what lives was dropped")
	}
}

func TestRefreshFamilies(t *testing.T) {
	hash := func(b byte) [32]byte { return [32]byte(statetest.Fill(32, b)) }
	db := seeded(t) // ref-1 has token 1 until 20
	family := func() *entity.RefreshFamily { return NewView(db, 0).RefreshFamily("ref-1") }

	out := applyAll(t, db, command.RotateRefresh{Family: "ref-1", Presented: hash(1), Next: hash(2), At: 20, ExpiresAt: 40})[0]
	if f := family(); out.Refused != 0 || f.Hash != hash(2) || f.Generation != 1 || f.ExpiresAt != 40 || f.Revoked {
		t.Fatalf("got %+v, family %+v, want success and an unrevoked generation 1 with the next hash, expiring at 40",
			out, f)
	}
	out = applyAll(t, db, command.RotateRefresh{Family: "ref-1", Presented: hash(1), Next: hash(3), At: 21, ExpiresAt: 50})[0]
	if f := family(); out.Refused != fault.Unauthenticated || f.Hash != hash(2) || !f.Revoked {
		t.Fatalf("reuse: %+v, %+v", out, f)
	}
	out = applyAll(t, db, command.RotateRefresh{Family: "ref-1", Presented: hash(2), Next: hash(3), At: 22, ExpiresAt: 50})[0]
	if f := family(); out.Refused != fault.Unauthenticated || f.Hash != hash(2) {
		t.Fatalf("the newest token of a revoked family: %+v, %+v", out, f)
	}
	applyAll(t, db, statetest.NewRefresh("ten-a", "app-1", "ref-2", 5, 40, 60))
	if family() == nil {
		t.Fatal("a family went before its end")
	}
	applyAll(t, db, statetest.NewRefresh("ten-a", "app-1", "ref-3", 6, 41, 60))
	if family() != nil || NewView(db, 0).RefreshFamily("ref-2") == nil {
		t.Fatal("a family that ended was kept, or a living one dropped")
	}
}

// finalizedAt returns the seeded state, finalized at the given cluster protocol version.
func finalizedAt(t testing.TB, version uint32) *memdb.MemDB {
	t.Helper()
	db := seeded(t)
	txn := db.Txn(true)
	next := *first[entity.Cluster](txn, tableCluster, indexID, "")
	next.CommandVersion = version
	put(txn, tableCluster, &next)
	txn.Commit()
	return db
}

// TestRefreshTokenLastsUntilItsSuccessorIsUsed checks that a client that lost or ignored the new refresh token can keep
// using the old one.
func TestRefreshTokenLastsUntilItsSuccessorIsUsed(t *testing.T) {
	hash := func(b byte) [32]byte { return [32]byte(statetest.Fill(32, b)) }
	db := finalizedAt(t, 3) // ref-1 has token 1 until 20
	for i, c := range []struct {
		presented, next byte
		good            bool
	}{{1, 2, true}, {1, 3, true}, {1, 4, true}, {4, 5, true}, {4, 6, true}, {6, 7, true}, {4, 8, false}, {7, 9, false}} {
		out := applyAll(t, db, command.RotateRefresh{
			Family: "ref-1", Presented: hash(c.presented), Next: hash(c.next), At: 15, ExpiresAt: 40,
		})[0]
		if f := NewView(db, 0).RefreshFamily("ref-1"); (out.Refused == 0) != c.good || f.Revoked == c.good {
			t.Fatalf("%d: token %d: %+v, %+v", i, c.presented, out, f)
		}
	}
	// Presenting an unused successor that has since been replaced also counts as reuse.
	db = finalizedAt(t, 3)
	for i, presented := range []byte{1, 1, 2} {
		out := applyAll(t, db, command.RotateRefresh{
			Family: "ref-1", Presented: hash(presented), Next: hash(byte(i + 2)), At: 15, ExpiresAt: 40,
		})[0]
		if (out.Refused == 0) != (i < 2) {
			t.Fatalf("%d: token %d: %+v", i, presented, out)
		}
	}
}

func TestLeaseStopsAtTheLimit(t *testing.T) {
	db := seeded(t)
	lease := func(n uint64) command.Outcome {
		return applyAll(t, db, command.LeaseUsage{Key: statetest.KeyID("apple", 3), Count: n})[0]
	}
	for _, c := range []struct{ ask, granted, total uint64 }{
		{0, 0, 0},
		{100, 100, 100},
		{keys.GCMRandomNonceLimit - 101, keys.GCMRandomNonceLimit - 101, keys.GCMRandomNonceLimit - 1},
		{1 << 63, 1, keys.GCMRandomNonceLimit},
		{1, 0, keys.GCMRandomNonceLimit},
		{^uint64(0), 0, keys.GCMRandomNonceLimit},
	} {
		if got := lease(c.ask); !reflect.DeepEqual(got, command.Outcome{Granted: c.granted, Total: c.total}) {
			t.Fatalf("asked for %d: %+v", c.ask, got)
		}
	}
}

func TestDeactivatedVersionGrantsNothing(t *testing.T) {
	db := seeded(t)
	out := applyAll(t, db, command.LeaseUsage{Key: statetest.KeyID("apple", 3), Count: 5}, statetest.Rotation(2, 9),
		command.LeaseUsage{Key: statetest.KeyID("apple", 3), Count: 5})
	if out[2] != (command.Outcome{Total: 5}) {
		t.Fatalf("lease after rotation: got %+v, want only Total 5", out[2])
	}
}

func TestViews(t *testing.T) {
	v := NewView(seeded(t), 7)
	a, b := v.Tenant("ten-a"), v.Tenant("ten-b")
	if v.Applied() != 7 || v.Cluster().ID != statetest.NewCluster().Cluster.ID || a.Record().ID != "ten-a" {
		t.Fatal("the cluster or a tenant is wrong")
	}
	if v.Application("app-1").Tenant != "ten-a" || v.RefreshFamily("ref-1") == nil || v.Session([32]byte(statetest.Fill(32, 1))) == nil {
		t.Fatal("a credential is not found")
	}
	if a.Context(statetest.SecretContext).Tenant != "ten-a" || b.Context(statetest.SecretContext).Tenant != "ten-b" || a.User("usr-1") == nil {
		t.Fatal("a record of a tenant is not found")
	}
	names := []string{}
	for _, c := range a.Contexts() {
		names = append(names, c.Name)
	}
	if !reflect.DeepEqual(names, []string{"apple", statetest.SecretContext}) {
		t.Fatalf("contexts of ten-a: %v", names)
	}
	none := v.Tenant("ten")
	if none == nil || none.Record() != nil || none.Context("apple") != nil || len(none.Contexts()) != 0 || none.User("usr-1") != nil {
		t.Fatal("an unknown tenant finds something")
	}
	if b.Version(statetest.KeyID("apple", 3)) != nil || b.User("usr-1") != nil || b.Context("apple") != nil {
		t.Fatal("a tenant finds what belongs to another")
	}
	if a.Version(statetest.KeyID("apple", 3)) == nil || a.Version("") != nil || a.Context("") != nil || v.Application("") != nil ||
		v.Application("app") != nil || v.Session([32]byte{}) != nil || NewView(New(), 0).Cluster() != nil {
		t.Fatal("a missing record is not nil, or a present one is")
	}
}

// TestViewStaysAsItWas checks that a view is unaffected by later writes.
func TestViewStaysAsItWas(t *testing.T) {
	db := seeded(t)
	before := NewView(db, 0)
	digest := before.Digest()
	applyAll(t, db, statetest.Rotation(2, 9))
	if before.Digest() != digest || before.Tenant("ten-a").Context("apple").Versions != 1 {
		t.Fatal("an old view shows new state")
	}
	if NewView(db, 0).Digest() == digest {
		t.Fatal("a new view does not")
	}
}
