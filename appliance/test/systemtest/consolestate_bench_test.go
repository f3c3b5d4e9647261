//go:build !race

package systemtest

import (
	"crypto/ed25519"
	"fmt"
	"testing"
	"time"

	"cryptoserve/cluster"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

const scaleKeys = 100_000

// benchApplicationID scatters the IDs, so that their order differs from that of the names.
func benchApplicationID(i int) string {
	return fmt.Sprintf("app_bench_%016x", uint64(i)*0x9e3779b97f4a7c15)
}

// fillConsole creates the state of BenchmarkConsole, in which one context has all keys and is granted to all
// applications. It returns an operation target of each kind.
func fillConsole(b *testing.B, node *cluster.Node, tenant string) []string {
	b.Helper()
	fillContexts(b, node, tenant)
	ctx, now, before := b.Context(), time.Now().UnixMilli(), node.View().Tenant(tenant)
	public, _, err := ed25519.GenerateKey(nil)
	must(b, err)
	proposeAll(ctx, b, node, scaleApplications-before.ApplicationCount(), func(i int) command.Command {
		return command.CreateApplication{Application: entity.Application{
			ID: benchApplicationID(i), Tenant: tenant, Name: fmt.Sprintf("Bench %d", i), Team: fmt.Sprint("team-", i%20), Environment: "production",
			Status: entity.Enabled, KeyID: fmt.Sprintf("appkey_%016x", i), PublicKey: public, SealedKey: make([]byte, 61),
			CreatedAt: now - int64(i), Grants: []entity.Grant{{Context: "user-pii", Encrypt: true, Decrypt: true}},
		}}
	})
	proposeAll(ctx, b, node, scaleKeys-len(before.NamedKeys()), func(i int) command.Command {
		name := fmt.Sprintf("bench-%06d", i)
		v := keys.Version{
			ID: keys.NewID("user-pii", number(i)), Tenant: tenant, Context: "user-pii", KeyName: name, Number: 1, State: keys.Active,
			Algorithm: algs.Ed25519, Public: public, Sealed: make([]byte, 93), CreatedAt: now,
		}
		return command.CreateKey{Version: v, NamedKey: keys.NamedKey{
			Tenant: tenant, Name: name, Context: "user-pii", Purpose: keys.PurposeSign, Algorithm: algs.Ed25519, Protection: keys.Host,
			ActiveKey: v.ID, Versions: 1, CreatedAt: now,
		}}
	})
	return append(fillOneOfEach(b, node, tenant), "", "1", "user-pii", "bench-000000", benchApplicationID(0), before.FirstUserID(),
		before.Record().Name, before.Context("user-pii").ActiveKey)
}

// fillOneOfEach creates the other objects that have pages, and returns them as operation targets.
func fillOneOfEach(b *testing.B, node *cluster.Node, tenant string) []string {
	b.Helper()
	const objectID = "object-1"
	now, view := time.Now().UnixMilli(), node.View().Tenant(tenant)
	settings := statetest.Settings(view.Record().EffectiveSettings().Revision+1, statetest.Rule(entity.ActionDestroyKey, 1))
	settings.Tenant = tenant
	request := statetest.NewRequest(tenant, "approval_0123456789abcdef", statetest.UserID(tenant, 1), 1, entity.ActionDestroyKey,
		statetest.Destruction(tenant, view.Context("user-pii").ActiveKey))
	request.Approval.CreatedAt, request.Approval.ExpiresAt = now, now+time.Hour.Milliseconds()

	var revision uint32
	if schedule := node.View().Cluster().Backups; schedule != nil {
		revision = schedule.Revision
	}
	rotation := command.SetConsent{Request: "rotation_0_guarded", By: view.FirstUserID(), At: now}
	retention := command.SetConsent{Request: fmt.Sprintf("retention_%d_60_1_0_0_0_0_local", revision), By: view.FirstUserID(), At: now}

	for _, c := range []command.Command{
		rotation, retention,
		statetest.NewSecretStore(tenant, "store_1"), statetest.NewSecret(tenant, "shop/database", 1),
		statetest.NewKMIPStore(tenant, "store_2"), statetest.NewKMIPObject(tenant, objectID, "volume"),
		statetest.User(tenant, 1, entity.Owner), statetest.NewIssuer(tenant), statetest.NewAuditHold(tenant, "bench"), settings, request,
		command.PutPolicy{Create: true, Policy: entity.Policy{
			Tenant: tenant, Name: "bench", Status: entity.Enabled, CreatedAt: now, UpdatedAt: now, Expression: "true",
		}},
	} {
		if _, err := node.Propose(b.Context(), c); err != nil {
			b.Errorf("%T: %v", c, err)
		}
	}
	return []string{
		"bench", objectID, request.Approval.ID, rotation.Request, retention.Request,
		statetest.Cellar, statetest.Shed, statetest.Cellar + "/shop/database", statetest.Cellar + "/shop/database@1",
	}
}
