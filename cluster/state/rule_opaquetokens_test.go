package state

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// tokenWorld returns a world whose application in ten-a has no tokens and a key that the appliance manages.
func tokenWorld(t *testing.T) *memdb.MemDB {
	t.Helper()
	db := worldAtProtocol(t, 4)
	mustApply(t, db, managedKey("managed", false))
	return db
}

func managedKey(id string, keep bool) command.SetApplicationKey {
	return command.SetApplicationKey{
		Tenant: "ten-a", Application: statetest.AppID("ten-a"), KeyID: id, PublicKey: statetest.Fill(32, 9),
		SealedKey: statetest.Fill(93, 9), KeepClientKeys: keep,
	}
}

func issuedToken(name string) command.CreateOpaqueToken {
	return statetest.NewOpaqueToken("ten-a", name)
}

func secretIDToken(name string) command.CreateOpaqueToken {
	c := issuedToken(name)
	c.Token.Kind = entity.TokenSecretID
	return c
}

// appRoleToken returns a token that was obtained with secretIDToken("secret").
func appRoleToken(name string) command.CreateOpaqueToken {
	return statetest.NewLoginToken("ten-a", name, entity.TokenAppRole, "token-secret")
}

func revokeToken(name string) command.Command {
	return command.RevokeOpaqueToken{Hash: issuedToken(name).Token.Hash}
}

// usableTokens returns the sorted names of the tokens in ten-a that are not orphaned.
func usableTokens(v *View) string {
	var names []string
	for t := range v.Tenant("ten-a").OpaqueTokens() {
		if !t.Orphaned(v.Tenant("ten-a")) {
			names = append(names, strings.TrimPrefix(t.ID, "token-"))
		}
	}
	return strings.Join(names, " ")
}

func TestTokenRevocation(t *testing.T) {
	const all = "approle jwt plain secret"
	app, issuer := statetest.AppID("ten-a"), statetest.NewIssuer("ten-a").Issuer
	ownKey := managedKey("own", true)
	ownKey.SealedKey = nil
	person := func(n int, notBefore int64) command.Command {
		return command.ContainUser{Tenant: "ten-a", User: statetest.UserID("ten-a", n), NotBefore: notBefore}
	}
	for name, tt := range map[string]struct {
		command command.Command
		left    string
	}{
		"token":                  {revokeToken("plain"), "approle jwt secret"},
		"secret ID":              {revokeToken("secret"), "jwt plain"},
		"binding":                {command.DeleteBinding{Tenant: "ten-a", Binding: "binding-one"}, "approle plain secret"},
		"issuer":                 {command.DeleteIssuer{Tenant: "ten-a", Issuer: issuer.ID}, "approle plain secret"},
		"issuer key":             {command.SetIssuerKeys{Tenant: "ten-a", Issuer: issuer.ID}, "approle plain secret"},
		"all tokens":             {command.RevokeApplicationTokens{Tenant: "ten-a", Application: app, NotBefore: 1}, ""},
		"application incident":   {command.ContainApplication{Tenant: "ten-a", Application: app, NotBefore: 1}, ""},
		"deletion":               {command.DeleteApplication{Tenant: "ten-a", Application: app}, ""},
		"rotation":               {managedKey("next", false), ""},
		"gradual rotation":       {managedKey("next", true), all},
		"rotation to an own key": {ownKey, ""},
		"creator's incident":     {person(1, 1), ""},
		"issuer's incident":      {person(3, 1), "jwt plain"},
		"lost device":            {person(3, 0), all},
	} {
		db := tokenWorld(t)
		secret := secretIDToken("secret")
		secret.Token.CreatedBy = statetest.UserID("ten-a", 3)
		jwt := statetest.NewLoginToken("ten-a", "jwt", entity.TokenWorkload, "binding-one")
		jwt.Token.IssuerKey = &issuer.Keys[0]
		mustApply(t, db, issuedToken("plain"), secret, appRoleToken("approle"), jwt, tt.command)
		if got := usableTokens(NewView(db, 0)); got != tt.left {
			t.Errorf("%s: %q remain, want %q", name, got, tt.left)
		}
	}
}

func TestTokenRejections(t *testing.T) {
	managed := []command.Command{managedKey("managed", false)}
	full := slices.Clone(managed)
	for i := range entity.IssuedTokensMax {
		full = append(full, issuedToken(fmt.Sprint(i)))
	}
	login := statetest.NewLoginToken("ten-a", "one", entity.TokenCertificate, "kid")
	assertRejections(t, map[string]rejectionCase{
		"application with its own key": {issuedToken("a"), fault.Conflict, "requires its own key", nil},
		"duplicate":                    {login, fault.Malformed, "not valid", nil},
		"too many":                     {issuedToken("a"), fault.Conflict, "too many", full},
		"revoked during the login":     {appRoleToken("a"), fault.Unauthenticated, "revoked", managed},
		"token as a secret ID": {
			appRoleToken("a"), fault.Unauthenticated, "revoked", append(slices.Clone(managed), issuedToken("secret")),
		},
		"renewal after expiry": {
			command.RenewOpaqueToken{Hash: login.Token.Hash, At: statetest.ExpiryTime}, fault.Unauthenticated, "expired", nil,
		},
	})
}

// A client that logs in again and again displaces only its own tokens, and never prevents a login.
func TestLoginQuotaEvicts(t *testing.T) {
	db := tokenWorld(t)
	login := func(name, network string, at int) command.Command {
		c := appRoleToken(name)
		c.Token.Name, c.Token.CreatedAt = network, int64(at)
		return c
	}
	commands := []command.Command{
		secretIDToken("secret"), login("elsewhere", "b", 1), login("renewed", "a", 2),
		command.RenewOpaqueToken{Hash: appRoleToken("renewed").Token.Hash, At: 3, ExpiresAt: statetest.ExpiryTime},
	}
	for i := range entity.LoginTokensMax {
		commands = append(commands, login(fmt.Sprint(i), "a", 10+i))
	}
	mustApply(t, db, append(commands, issuedToken("plain"))...)
	expect := func(want map[string]bool) {
		t.Helper()
		for name, kept := range want {
			if got := tenantA(db).OpaqueToken(statetest.AppID("ten-a"), "token-"+name) != nil; got != kept {
				t.Errorf("token %s: kept is %v", name, got)
			}
		}
	}
	expect(map[string]bool{"0": false, "1": false, "2": true, "elsewhere": true, "renewed": true, "plain": true})

	// In a tenant that is nearly full, logins replace tokens, while users can still add some.
	mustApply(t, db, revokeToken("2"), revokeToken("3"))
	edit(db, func(txn *memdb.Txn) {
		insert(txn, tableRecordCounts, &recordCount{table: tableTokens, tenant: "ten-a", n: 99_999})
	})
	mustApply(t, db, login("late", "a", 5000), issuedToken("last"))
	expect(map[string]bool{"4": false, "5": true, "late": true, "last": true})
	if out := applyAll(t, db, issuedToken("excess"))[0]; out.Refused != fault.Conflict {
		t.Errorf("a token beyond the tenant's quota: %+v", out)
	}
}

// TestRestoreOfTokens checks that a restore keeps valid tokens and revives no revoked ones.
func TestRestoreOfTokens(t *testing.T) {
	expect := func(name string, v *View, want string) {
		t.Helper()
		if got := usableTokens(v); got != want {
			t.Errorf("%s: tokens %q, want %q", name, got, want)
		}
	}
	app, db := statetest.AppID("ten-a"), tokenWorld(t)
	mustApply(t, db, issuedToken("a"), issuedToken("b"), secretIDToken("secret"), appRoleToken("login"))
	older := takeBackup(t, db)
	mustApply(t, db, revokeToken("a"), issuedToken("c"))
	newer := takeBackup(t, db)
	rolledBack := restoreConsistently(t, older, NewView(db, 60))
	expect("rollback", rolledBack, "b c login secret")
	if n := rolledBack.Application(app).TokensIssued; n != 4 {
		t.Errorf("the rollback reset the counter to %d", n)
	}

	site, cluster := New(), statetest.NewCluster()
	cluster.Cluster.ID = "cls_new"
	mustApply(t, site, cluster)
	standby := restoreConsistently(t, older, NewView(site, 1))
	expect("new site", standby, "a b secret")
	expect("new site updated from a newer backup", restoreConsistently(t, newer, standby), "b c secret")

	mustApply(t, db, command.RevokeApplicationTokens{Tenant: "ten-a", Application: app, NotBefore: 1})
	expect("rollback after revoking all tokens", restoreConsistently(t, newer, NewView(db, 60)), "")
	mustApply(t, db, command.DeleteApplication{Tenant: "ten-a", Application: app})
	expect("rollback after deletion", restoreConsistently(t, newer, NewView(db, 60)), "")
}
