package engine_test

import (
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/auditquery"
	"cryptoserve/engine/backup"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kdf"
	"cryptoserve/engine/crypto/password"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// localUseCases returns the operations that respond from local state, keyed by Engine method name.
func (w *fixture) localUseCases(t *testing.T) map[string]func() (any, error) {
	t.Helper()
	app := subject(w.app)
	byMethod := map[string]string{
		"encrypt a batch": "EncryptBatch", "decrypt a batch": "DecryptBatch", "rewrap": "Rewrap", "rewrap a batch": "RewrapBatch",
		"data key": "DataKey", "wrapped data key": "DataKey/wrapped", "message key": "MessageKey", "key of a message": "OpenMessageKey", "encrypt a stream": "EncryptStream", "decrypt a stream": "DecryptStream",
		"sign": "Sign", "sign in the token": "Sign/token", "verify": "Verify", "mac": "MAC", "mac a batch": "MACBatch", "mac by version": "MAC/version",
		"verify a mac": "VerifyMAC",
		"encapsulate":  "Encapsulate", "decapsulate": "Decapsulate", "agree": "Agree", "encrypt to a key": "KeyEncrypt",
		"decrypt with a key": "KeyDecrypt", "read a key": "Key", "list keys": "Keys", "hash": "Hash", "derive": "DeriveKey",
		"random": "Random", "hash a password": "HashPassword", "algorithms": "Algorithms", "FIPS status": "FIPS",
	}
	all := map[string]func() (any, error){}
	for _, u := range w.useCases(t, app) {
		if byMethod[u.name] == "" {
			t.Fatalf("which method is %q?", u.name)
		}
		all[byMethod[u.name]] = u.run
	}
	ctx, e := t.Context(), w.engine
	frame := w.mustEncrypt("user-pii", "secret", "").Ciphertext
	all["Encrypt"] = func() (any, error) {
		out, err := e.Encrypt(ctx, callOf(app), &engine.EncryptRequest{Context: "user-pii", Plaintext: []byte("secret")})
		return orNil(out.Ciphertext == nil, out), err
	}
	all["Decrypt"] = func() (any, error) {
		out, err := e.Decrypt(ctx, callOf(app), &engine.DecryptRequest{Context: "user-pii", Ciphertext: frame})
		return orNil(out.Plaintext == nil, out), err
	}
	weakHash, err := password.Hash(ctx, algs.PBKDF2SHA256, []byte("correct horse"), &kdf.Cost{Iterations: 1000})
	if err != nil {
		t.Fatal(err)
	}
	all["VerifyPassword"] = func() (any, error) {
		out, err := e.VerifyPassword(ctx, callOf(app), weakHash, []byte("correct horse"))
		return orNil(!out.Valid, out), err
	}
	all["ReadOwnApplication"] = func() (any, error) {
		out, err := e.ReadOwnApplication(ctx, callOf(app))
		return orNil(out == iam.OwnApplication{}, out), err
	}
	all["VerifyToken"] = func() (any, error) {
		out, err := e.VerifyToken(ctx, callOf(app), app)
		return orNil(out == nil, out), err
	}
	for _, u := range w.transitUseCases(subject(w.newTransitUser())) {
		all[u.name] = u.run
	}
	all["ReadTransitKey"] = func() (any, error) {
		out, err := e.ReadTransitKey(ctx, w.call(), "user-pii")
		return orNil(out.Context == nil, out), err
	}
	all["ReadDerivedTransitKey"] = func() (any, error) {
		out, err := e.ReadDerivedTransitKey(ctx, w.call(), "user-pii", []byte("c"))
		return orNil(out.Context == nil, out), err
	}
	all["ListTransitKeys"] = func() (any, error) {
		out, err := listAll(e.ListTransitKeys)(ctx, w.call())
		return orNil(len(out) == 0, out), err
	}
	w.addReadUseCases(t, all)
	w.addSecretUseCases(t, all)
	w.addClusterReadUseCases(t, all)
	return all
}

// withCluster configures peers, key wrapping, and a backup target, as on a node with a cluster port.
func withCluster(t *testing.T, c *engine.Config) {
	t.Helper()
	known := &fakeNodes{digests: []entity.NodeDigest{{ID: member(1), Applied: 1, Digest: [32]byte{1}}}}
	known.set(member(1))
	c.NodeID, c.Nodes, c.Keys, c.RelyingParty = member(1), known, &fakeKeyTransfer{}, relyingParty
	legacyContextKey, err := backup.NewDirectory(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	c.Archive, c.Targets, c.Program = &archive{ledger: c.Store.(*spyStore)}, []fleet.BackupTarget{{Name: "local", Storage: legacyContextKey}}, "1.0.0"
}

// addClusterReadUseCases adds the reads by operators and joining nodes, and the requests that a joining node retries.
func (w *fixture) addClusterReadUseCases(t *testing.T, all map[string]func() (any, error)) {
	t.Helper()
	ctx, e := t.Context(), w.engine
	c := &clusterFixture{fixture: w, fleet: &fakeNodes{}, giver: &fakeKeyTransfer{}, operator: w.userNamed("olaf", entity.Operator)}
	c.addMember(1)
	read := func(method string, run func() (any, error)) {
		all[method] = func() (any, error) {
			out, err := run()
			return orNil(out == nil || reflect.ValueOf(out).IsZero(), out), err
		}
	}
	call := func() *usecase.Call { return callOf(c.operator.Subject) }
	if _, _, err := e.InviteMember(ctx, call(), fleet.MaxJoinInvitationLifetime); err != nil {
		t.Fatal(err)
	}
	read("ClusterStatus", func() (any, error) { return e.ClusterStatus(ctx, call()) })
	read("ClusterSettings", func() (any, error) { return e.ClusterSettings(ctx, call()) })
	read("MasterKeys", func() (any, error) { return e.MasterKeys(ctx, call()) })
	read("HSMKeys", func() (any, error) { return e.HSMKeys(ctx, call()) })
	read("Inventory", func() (any, error) { return listAll(e.Inventory)(ctx, call()) })
	read("CheckFIPS", func() (any, error) { return e.CheckFIPS(ctx, call(), engine.FIPSQuery{}) })
	read("Digests", func() (any, error) { l, _, err := e.Digests(ctx, call()); return l, err })
	read("Joins", func() (any, error) { return listAll(e.Joins)(ctx, call()) })
	read("JoinInvitations", func() (any, error) { return listAll(e.JoinInvitations)(ctx, call()) })

	run, err := e.CreateBackup(ctx, call(), "local")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := e.SetBackupSchedule(ctx, call(), entity.BackupSchedule{EveryMinutes: 60, Target: "local", Keep: 3}); err != nil {
		t.Fatal(err)
	}
	read("BackupSchedule", func() (any, error) { return e.BackupSchedule(ctx, call()) })
	read("ListBackups", func() (any, error) { return e.ListBackups(ctx, call()) })
	keeper := w.userNamed("karl", entity.Backup)
	read("ReadBackup", func() (any, error) {
		err := e.ReadBackup(ctx, callOf(keeper.Subject), run.Backup, "", func(int64) (io.Writer, error) { return io.Discard, nil })
		return orNil(err != nil, "a backup"), err
	})

	waiting, approved, joined := c.newJoiner(2), c.newJoiner(3), c.newJoiner(4)
	waits, allowed, ended := waiting.mustRequest(), approved.mustRequest(), joined.mustRequest()
	approved.approve(allowed.ID)
	joined.approve(ended.ID)
	if err := joined.complete(ended.ID, nil); err != nil {
		t.Fatal(err)
	}
	for _, m := range w.store.View().Members() {
		w.registerAuditLog(m.ID, "", 1)
	}
	calls := 0
	// Avoid the rate limit by using a new network and advancing the clock one second per attempt.
	guest := func() *usecase.Call {
		calls++
		w.clock.Add(int64(time.Second))
		return &usecase.Call{RequestID: "r", Source: fmt.Sprintf("[2001:db8:%x:%x::1]:1", calls>>16, calls&0xffff), Start: time.Now()}
	}
	status := func(j *joiner, id string) func() (any, error) {
		return func() (any, error) { return e.JoinStatus(ctx, guest(), id, j.secret.Hash()) }
	}
	read("JoinStatus", status(waiting, waits.ID))
	read("JoinStatus/approved", status(approved, allowed.ID))
	read("JoinStatus/done", status(joined, ended.ID))
	request := &fleet.JoinRequest{Join: waiting.says, Signature: waiting.sign(waiting.says.RequestDigest())}
	read("RequestJoin/again", func() (any, error) { return e.RequestJoin(ctx, guest(), request) })
	check := c.giver.KeyCheckValues()
	proof := &fleet.JoinProof{
		ID: ended.ID, Hash: joined.secret.Hash(), Check: check, Signature: joined.sign(entity.JoinCompleteDigest(ended.ID, &check)),
	}
	read("CompleteJoin/again", func() (any, error) {
		if err := e.CompleteJoin(ctx, guest(), proof); err != nil {
			return nil, err
		}
		return "a member", nil
	})
}

// addReadUseCases adds the read operations available to users.
func (w *fixture) addReadUseCases(t *testing.T, all map[string]func() (any, error)) {
	t.Helper()
	ctx, e := t.Context(), w.engine
	fresh := w.now()
	owner := w.userNamed("ann", entity.Owner, entity.Operator)
	other := w.userNamed("ben", entity.Owner)
	call := func() *usecase.Call { return callOf(owner.Subject) }
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	layers := engine.DefaultContexts()[0].Layers
	const key = "host-ed25519" // created by useCases
	_, err := e.CreateInvitation(ctx, call(), iam.InvitationSpec{
		Email: "x@example.org", Roles: []entity.Role{entity.Developer}, Hash: [32]byte{9},
	})
	must(err)
	_, err = e.CreatePolicy(ctx, call(), engine.PolicySpec{Name: "small", Expression: "data.size < 1000000", Contexts: []string{"closed"}})
	must(err)
	_, err = e.RegisterApplication(ctx, call(), iam.RegisterSpec{Name: "mine", Contexts: []string{"user-pii"}})
	must(err)
	list := func(method string, run func() (int, error)) {
		all[method] = func() (any, error) {
			n, err := run()
			return orNil(n == 0, n), err
		}
	}
	list("Contexts", func() (int, error) { l, err := listAll(e.Contexts)(ctx, call()); return len(l), err })
	list("Contexts/application", func() (int, error) { l, err := listAll(e.Contexts)(ctx, w.call()); return len(l), err })
	list("ContextVersions", func() (int, error) {
		l, err := listAllOf(e.ContextVersions)(ctx, call(), "user-pii")
		return len(l), err
	})
	list("KeyVersions", func() (int, error) { l, err := listAllOf(e.KeyVersions)(ctx, call(), key); return len(l), err })
	list("Keys/user", func() (int, error) { l, err := listAll(e.Keys)(ctx, call()); return len(l), err })
	list("Roles", func() (int, error) { l, err := e.Roles(ctx, call()); return len(l), err })
	list("Users", func() (int, error) { l, err := listAll(e.Users)(ctx, call()); return len(l), err })
	list("Sessions", func() (int, error) { l, err := listAll(e.Sessions)(ctx, call()); return len(l), err })
	passkey := passkeyOf("ann's")
	passkey.ID, passkey.RelyingParty = "passkey_1", relyingParty
	_, err = w.store.Node.Propose(ctx, command.AddPasskey{Tenant: w.tenant, User: owner.Subject.ID, Passkey: passkey, Session: owner.Subject.Session})
	must(err)
	list("Passkeys", func() (int, error) { l, err := listAll(e.Passkeys)(ctx, call()); return len(l), err })
	list("Invitations", func() (int, error) { l, err := listAll(e.Invitations)(ctx, call()); return len(l), err })
	list("Policies", func() (int, error) { l, err := listAll(e.Policies)(ctx, call()); return len(l), err })
	list("DefaultPolicies", func() (int, error) { l, err := e.DefaultPolicies(ctx, call()); return len(l), err })
	_, err = e.CreateImport(ctx, call(), keys.HSM)
	must(err)
	list("Imports", func() (int, error) { l, err := listAll(e.Imports)(ctx, call()); return len(l), err })
	list("Stores", func() (int, error) { l, err := e.Stores(ctx, call(), ""); return len(l), err })
	list("DiscoverKeys", func() (int, error) {
		l, err := e.DiscoverKeys(ctx, call(), "", enginetest.StoreName)
		return len(l), err
	})
	w.addKMIPUserUseCases(t, all, call)
	list("KMIPClients", func() (int, error) { l, err := listAll(e.KMIPClients)(ctx, call()); return len(l), err })
	list("Applications", func() (int, error) { l, err := listAll(e.Applications)(ctx, call()); return len(l), err })
	list("Tenants", func() (int, error) { l, err := listAll(e.Tenants)(ctx, call()); return len(l), err })
	record := func(method string, run func() (any, error)) {
		all[method] = func() (any, error) {
			out, err := run()
			return orNil(out == nil || reflect.ValueOf(out).IsZero(), out), err
		}
	}
	asked := 0
	record("BeginPasskeyLogin", func() (any, error) {
		asked++
		c := call()
		c.Source = fmt.Sprintf("[2001:db8:1:%x::1]:1", asked) // a new network each time avoids the rate limit
		return e.BeginPasskeyLogin(ctx, c)
	})
	record("BeginPasskey", func() (any, error) {
		w.frozen.Store(fresh.UnixNano()) // the session must be fresh
		defer w.frozen.Store(0)
		out, err := e.BeginPasskey(ctx, call(), nil)
		return out.User, err
	})

	record("Approvals", func() (any, error) {
		l, err := listAll(e.Approvals)(ctx, call())
		if err == nil {
			return "none yet", nil
		}
		return l, err
	})
	record("SearchAudit", func() (any, error) {
		l, err := e.SearchAudit(ctx, call(), &auditquery.SearchRequest{})
		if err == nil {
			return "nothing yet", nil
		}
		return orNil(l == nil, l), err
	})
	record("WalkAudit", func() (any, error) {
		l, err := e.WalkAudit(ctx, call(), audit.Query{}, "", func(*audit.Entry) bool { return true })
		if err == nil {
			return "nothing yet", nil
		}
		return orNil(l == nil, l), err
	})
	record("ReplayPolicy", func() (any, error) {
		l, err := e.ReplayPolicy(ctx, call(), &engine.PolicyReplay{Expression: "true"})
		return orNil(l == nil, l), err
	})
	record("AuditUsage", func() (any, error) {
		l, err := e.AuditUsage(ctx, call(), &auditquery.UsageRequest{})
		if err == nil {
			return "nothing yet", nil
		}
		return orNil(l == nil, l), err
	})
	record("Issuers", func() (any, error) {
		_, err := listAll(e.Issuers)(ctx, call())
		return err == nil, err
	})
	record("OpaqueTokens", func() (any, error) {
		_, err := e.OpaqueTokens(ctx, call(), w.app.ID, usecase.Range{})
		return err == nil, err
	})
	record("LookUpOwnToken", func() (any, error) {
		_, err := e.LookUpOwnToken(ctx, w.call(), iam.TokenRef{})
		return err == nil, err
	})
	record("Bindings", func() (any, error) {
		_, err := e.Bindings(ctx, call(), w.app.ID)
		return err == nil, err
	})
	record("AuditHolds", func() (any, error) {
		l, err := listAll(e.AuditHolds)(ctx, call())
		if err == nil {
			return "none yet", nil
		}
		return orNil(l == nil, l), err
	})
	record("ProveRecord", func() (any, error) {
		proof, err := e.ProveRecord(ctx, call(), "node_1/1/"+strings.Repeat("0", 64))
		return orNil(proof == nil, proof), err
	})
	record("AuditPolicy", func() (any, error) {
		policy, err := e.AuditPolicy(ctx, call())
		return orNil(policy == nil, policy), err
	})
	record("AuditFile", func() (any, error) {
		file, err := e.AuditFile(ctx, call(), "node_1", "checkpoint")
		return orNil(file == nil, file), err
	})
	record("AuditExtents", func() (any, error) {
		l, err := e.AuditExtents(ctx, call(), time.Time{}, time.Time{})
		if err == nil {
			return "nothing yet", nil
		}
		return orNil(l == nil, l), err
	})
	record("AttestAudit", func() (any, error) {
		text, _, err := e.AttestAudit(ctx, call(), time.Time{}, time.Time{})
		return orNil(text == nil, text), err
	})
	record("AuditLines", func() (any, error) {
		l, err := e.AuditLines(ctx, call(), auditquery.LinesRequest{Node: "node-1"})
		if err == nil {
			return "nothing yet", nil
		}
		return orNil(l == nil, l), err
	})
	record("Waiting", func() (any, error) {
		l, err := e.Waiting(ctx, call())
		if err == nil {
			return "nothing yet", nil
		}
		return l, err
	})
	record("Legacies", func() (any, error) { return e.Legacies(ctx, call()) })
	record("KeyUsage", func() (any, error) { return listAllOf(e.KeyUsage)(ctx, call(), "") })
	record("Version", func() (any, error) {
		return e.Version(ctx, call(), w.store.View().Tenant(w.tenant).Context("user-pii").ActiveKey)
	})
	record("PlanAction", func() (any, error) { return e.PlanAction(ctx, call(), "context.rotate", "user-pii") })
	record("Context", func() (any, error) { return e.Context(ctx, call(), "user-pii") })
	record("Credentials", func() (any, error) { return e.Credentials(ctx, call(), other.Subject.ID) })
	record("User", func() (any, error) { return e.User(ctx, call(), other.Subject.ID) })
	record("WhoAmI", func() (any, error) { return e.WhoAmI(ctx, call()) })
	record("Settings", func() (any, error) { return e.Settings(ctx, call()) })
	record("Policy", func() (any, error) { return e.Policy(ctx, call(), "small") })
	record("TestPolicy", func() (any, error) {
		return e.TestPolicy(ctx, call(), &engine.PolicyTrial{Context: "user-pii", Operation: string(rbac.Encrypt)})
	})
	record("ReadApplication", func() (any, error) { return e.ReadApplication(ctx, call(), w.app.ID) })
	record("ReviewAccess", func() (any, error) { return e.ReviewAccess(ctx, call(), iam.AccessQuery{Application: w.app.ID}) })
	record("ApplicationTokens", func() (any, error) { return e.ApplicationTokens(ctx, call(), w.app.ID) })
	record("ExplainContext", func() (any, error) { return e.ExplainContext(ctx, call(), layers) })
	begun := 0
	record("Device", func() (any, error) {
		begun++
		w.clock.Add(int64(2 * time.Second)) // avoid the per-user rate limit
		// Create the device as another node would, so that these store calls are not counted.
		device := entity.Device{
			Hash: [32]byte{7, byte(begun), byte(begun >> 8)}, UserCode: "DVCS-" + consonants(begun), State: entity.DevicePending,
			CreatedAt: w.now().UnixMilli(), ExpiresAt: w.now().Add(time.Minute).UnixMilli(),
		}
		if _, err := w.store.Propose(ctx, command.CreateDevice{Device: device}); err != nil {
			return nil, err
		}
		return e.Device(ctx, call(), device.UserCode)
	})
	record("RegisterApplication", func() (any, error) {
		w.clock.Add(int64(time.Minute)) // avoid the registration rate limit
		return e.RegisterApplication(ctx, call(), iam.RegisterSpec{Name: "mine", Contexts: []string{"user-pii"}})
	})
}

// consonants encodes n as half of a user code.
func consonants(n int) string {
	const letters = "BCDFGHJKLMNPQRSTVWXZ"
	text := ""
	for range 4 {
		text, n = text+string(letters[n%len(letters)]), n/len(letters)
	}
	return text
}

func orNil(empty bool, out any) any {
	if empty {
		return nil
	}
	return out
}
