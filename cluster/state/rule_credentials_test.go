package state

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/credential"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

// verifiers maps each stored field that can verify a credential to a kind that it verifies.
var verifiers = map[string]*credential.Kind{
	"User.Password": credential.Password, "User.Subject": credential.ProviderAccount, "Passkey.PublicKey": credential.Passkey,
	"Session.Hash": credential.Session, "Device.Hash": credential.DeviceLogin, "Invitation.Hash": credential.Invitation,
	"JoinInvitation.Hash": credential.JoinCode, "Join.Hash": credential.Join, "RefreshFamily.Hash": credential.RefreshToken,
	"ClientKey.PublicKey": credential.ClientKey, "Application.PublicKey": credential.SigningKey,
	"Application.Certificate": credential.Certificate, "OpaqueToken.Hash": credential.OpaqueToken,
	"WorkloadBinding.Subject": credential.Binding, "IssuerKey.PublicKey": credential.IssuerKeys,
}

// notVerifiers lists the fields that look as if they could verify a credential, but do not.
var notVerifiers = []string{
	// They describe a credential that another field verifies, or its revocation.
	"Device.UserCode", "Passkey.Credential", "PasskeyAssertion.Challenge", "RevokedToken.Token", "deletedRecord.Keys",
	"Overlap.Certificate", "Overlap.PublicKey",
	// They belong to nodes and custodians, which cannot call the API.
	"Authority.Certificate", "Cluster.CACertificate", "Cluster.Credential", "Custodians.PublicKey", "Member.Key",
	// Digests, algorithm names and key material.
	"AuditLog.Root", "BackupRun.Digest", "history.Restoring", "Import.Hash", "KeyCheckValues.WrapSecret", "KeyTransfer.WrapSecret",
	"Version.Hash",
	// Names of findings.
	"AcceptedFinding.Code",
}

// TestEveryCredentialIsDeclared requires a revocation for each kind, and a kind for each field that can verify one.
func TestEveryCredentialIsDeclared(t *testing.T) {
	testenv.Convention(t)
	for _, kind := range credential.Kinds {
		if _, ok := revocations[kind]; !ok {
			t.Errorf("%s have no entry in revocations, in rule_credentials.go", kind.Name)
		}
	}
	suspect := regexp.MustCompile(`(Hash|Password|PublicKey|Certificate|Credential|Subject|Secret|Token|Code|PIN)$`)
	for _, table := range tables {
		for _, f := range fieldsOf(table.newRecord()) {
			kind := f.value.Kind()
			if (f.value.Type() == reflect.TypeFor[[32]byte]() || suspect.MatchString(f.name) && (kind == reflect.String || kind == reflect.Slice)) &&
				!slices.Contains(credential.Kinds, verifiers[f.name]) && !slices.Contains(notVerifiers, f.name) {
				t.Errorf("%s may verify a credential: declare its kind in package credential and in verifiers, or add it to notVerifiers", f.name)
			}
		}
	}
}

var intruder = statetest.UserID("ten-a", 3)

func intruderCertificate(application string, n byte) command.SetApplicationKey {
	return command.SetApplicationKey{
		Tenant: "ten-a", Application: application, KeyID: fmt.Sprint("kid-", n), Certificate: statetest.Fill(32, n), By: intruder,
	}
}

func containIntruder(deleted bool) command.ContainUser {
	return command.ContainUser{Tenant: "ten-a", User: intruder, NotBefore: 100, Keys: true, Deleted: deleted}
}

func TestRestoreRevivesNoRevokedCertificate(t *testing.T) {
	const app = "app-keyless"
	deletion := command.DeleteUser{Tenant: "ten-a", User: intruder}
	issue, contain := intruderCertificate(app, 40), containIntruder(false)
	for name, c := range map[string]struct {
		application            string
		shared, there, current []command.Command // before the sites diverge, in the backup, and in the cluster
	}{
		"older backup":     {app, []command.Command{issue}, nil, []command.Command{contain}},
		"lost revocation":  {app, []command.Command{issue}, []command.Command{contain}, nil},
		"lost certificate": {app, nil, []command.Command{issue}, []command.Command{contain}},
		"lost application": {
			"lost", nil, []command.Command{keylessApplication("lost"), intruderCertificate("lost", 40)}, []command.Command{contain},
		},
		"lost revocation, newer certificate": {
			app, []command.Command{issue}, []command.Command{contain}, []command.Command{intruderCertificate(app, 41)},
		},
		"lost certificate of a deleted user": {app, nil, []command.Command{issue, deletion}, []command.Command{deletion, containIntruder(true)}},
	} {
		t.Run(name, func(t *testing.T) {
			db := stampedWorld(t)
			mustApply(t, db, c.shared...)
			site := rebuiltFrom(t, takeBackup(t, db), "cls_new")
			mustApply(t, db, c.there...)
			mustApply(t, site, c.current...)
			b := takeBackup(t, db)
			for range 2 {
				if site = restoredDB(t, b, site); len(tenantA(site).Application(c.application).Certificate) > 0 {
					t.Fatal("the application has the intruder's certificate")
				}
			}
		})
	}
}

func TestCredentialsFromVersion4HaveAnUnknownIssuer(t *testing.T) {
	db := world(t)
	edit(db, func(txn *memdb.Txn) { setProtocolVersion(txn, 4) })
	mustApply(t, db, command.SetApplicationKey{
		Tenant: "ten-a", Application: appA, KeyID: "own", PublicKey: statetest.Fill(32, 9), Certificate: statetest.Fill(32, 40),
	}, statetest.NewRefresh("ten-a", appA, "family", 1, 10, statetest.ExpiryTime), command.DeleteUser{Tenant: "ten-a", User: intruder})
	if len(tenantA(db).DeletedUsers()) > 0 {
		t.Error("a cluster at version 4 stored a deleted user")
	}
	db = finalized(NewView(db, 0))
	mustApply(t, db, containIntruder(true))
	var unknown []*credential.Kind
	response := credential.ForUser(credential.In(NewView(db, 0)), tenantA(db).DeletedUsers()[0].User(), credential.Options{Applications: true, Keys: true})
	for _, g := range response.Report(20) {
		if g.Verdict == credential.Unattributed {
			unknown = append(unknown, g.Kind)
		}
	}
	if !slices.Equal(unknown, []*credential.Kind{credential.RefreshToken, credential.Certificate, credential.SigningKey}) {
		t.Errorf("%d kinds have an unknown issuer, want refresh tokens, signing keys and certificates", len(unknown))
	}
	mustApply(t, db, command.ContainUser{Tenant: "ten-a", User: statetest.UserID("ten-a", 1), NotBefore: 100, Keys: true})
	if a := tenantA(db).Application(appA); len(a.PublicKey)+len(a.Certificate) > 0 {
		t.Error("a response for the application's creator left a key with an unknown issuer")
	}
}

func TestDeletedUsers(t *testing.T) {
	db := stampedWorld(t)
	edit(db, func(txn *memdb.Txn) {
		for i := range uint64(entity.DeletedUsersMax) {
			put(txn, tableDeletedUsers, &entity.DeletedUser{ID: fmt.Sprint("old-", i), Tenant: "ten-a", Serial: i})
		}
	})
	mustApply(t, db, command.DeleteUser{Tenant: "ten-a", User: intruder})
	txn := db.Txn(false)
	if len(tenantA(db).DeletedUsers()) != entity.DeletedUsersMax || deletedUserOf(txn, "ten-a", "old-0") != nil ||
		deletedUserOf(txn, "ten-a", intruder) == nil {
		t.Error("the latest deleted user did not replace the oldest")
	}
	mustApply(t, db, statetest.NewTenant("ten-b"))
	foreign := command.ContainUser{Tenant: "ten-b", User: statetest.UserID("ten-a", 4), Deleted: true}
	for _, out := range applyAll(t, db, foreign, containIntruder(false)) {
		if out.Refused != fault.NotFound {
			t.Errorf("got %+v, want a missing user", out)
		}
	}
}

// siteThatKeepsIntruder rebuilds a site and changes the user there, so that a lost deletion only disables it.
func siteThatKeepsIntruder(t *testing.T, b *Backup) *memdb.MemDB {
	t.Helper()
	site := rebuiltFrom(t, b, "cls_new")
	for _, status := range []entity.Status{entity.Disabled, entity.Enabled} {
		mustApply(t, site, command.SetUserStatus{Tenant: "ten-a", User: intruder, Status: status})
	}
	return site
}

func TestRestoreOfDeletedUserRevivesNoRevokedPassword(t *testing.T) {
	deletion := command.DeleteUser{Tenant: "ten-a", User: intruder}
	for name, c := range map[string]struct {
		later             []command.Command
		password, passkey bool
	}{
		"only deleted":     {[]command.Command{deletion}, true, true},
		"incident first":   {[]command.Command{command.ContainUser{Tenant: "ten-a", User: intruder}, deletion}, false, false},
		"incident later":   {[]command.Command{deletion, containIntruder(true)}, false, false},
		"password changed": {[]command.Command{command.SetPassword{Tenant: "ten-a", User: intruder, Password: "new"}, deletion}, false, true},
		"passkey removed":  {[]command.Command{command.RemovePasskey{Tenant: "ten-a", User: intruder, Passkey: "phone"}, deletion}, true, false},
	} {
		db := stampedWorld(t)
		mustApply(t, db, command.SetPassword{Tenant: "ten-a", User: intruder, Password: "old"},
			command.AddPasskey{Tenant: "ten-a", User: intruder, Passkey: entity.Passkey{
				ID: "phone", Name: "phone", RelyingParty: "example.org", Credential: []byte{1}, PublicKey: []byte{1},
			}})
		older := takeBackup(t, db)
		site := siteThatKeepsIntruder(t, older)
		mustApply(t, db, c.later...)
		newer := takeBackup(t, db)
		for range 2 {
			db, site = restoredDB(t, older, db), restoredDB(t, newer, site)
			for backup, u := range map[string]*entity.User{"older": tenantA(db).User(intruder), "newer": tenantA(site).User(intruder)} {
				if (u.Password != "") != c.password || (len(u.Passkeys) > 0) != c.passkey {
					t.Errorf("%s, %s backup: the user has the password %q and %d passkeys", name, backup, u.Password, len(u.Passkeys))
				}
			}
		}
		mustApply(t, site, command.SetPassword{Tenant: "ten-a", User: intruder, Password: "reset"})
		if tenantA(restoredDB(t, newer, site)).User(intruder).Password != "reset" {
			t.Errorf("%s: a repeated restore removed a newer password", name)
		}
	}
}

func TestRestorePlanReportsARemovedCertificate(t *testing.T) {
	const app = "app-keyless"
	db := stampedWorld(t)
	mustApply(t, db, intruderCertificate(app, 40))
	site := rebuiltFrom(t, takeBackup(t, db), "cls_new")
	mustApply(t, db, containIntruder(false))
	mustApply(t, site, intruderCertificate(app, 41))
	lines := strings.Join(mustPlan(takeBackup(t, db), NewView(site, 60)).Skipped.Lines, "\n")
	if !strings.Contains(lines, "loses its key or certificate") || strings.Contains(lines, "keeps the current key") {
		t.Errorf("the plan reports: %s", lines)
	}
}
