package state

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

// setQuota replaces the cluster settings with one quota.
func setQuota(db *memdb.MemDB, resource string, scope entity.QuotaScope, limit int) {
	s := statetest.NewClusterSettings(1, "").Settings
	s.Quotas = []entity.QuotaLimit{{Resource: resource, Scope: scope, Limit: limit}}
	edit(db, func(txn *memdb.Txn) { put(txn, tableClusterSettings, &s) })
}

// TestEveryQuotaIsASetting doubles each quota, and checks its usage, its warning and the error that names it.
func TestEveryQuotaIsASetting(t *testing.T) {
	testenv.Convention(t)
	base, user := worldAtProtocol(t, 5), statetest.UserID("ten-a", 1)
	setRoles := func(db *memdb.MemDB, roles ...entity.Role) {
		edit(db, func(txn *memdb.Txn) {
			amend(txn, tableUsers, first[entity.User](txn, tableUsers, indexID, user), func(u *entity.User) { u.Roles = roles })
		})
	}
	setRoles(base, entity.Developer)
	for i, q := range entity.Quotas {
		db, count, limit := base.Snapshot(), countOfResource(q.Resource), 2*q.Default
		setQuota(db, q.Resource, q.Scope, limit)
		var tenant, name, holder string
		if q.Scope != entity.PerCluster {
			tenant, name = "ten-a", tenantA(db).Record().Name
		}
		if tenant != "" && q.Scope != entity.PerTenant {
			holder = user
		}
		for step, used := range []int{limit/2 + 1, limit - limit/5, limit - 1, limit} {
			setRecordCount(db, count, tenant, holder, used)
			if u := NewView(db, 0).QuotaUsage()[i]; u.Used != used || u.Limit != limit || u.Tenant != name || u.NearlyFull() != (step > 0) {
				t.Errorf("%s at %d: %+v", q.Setting(), used, u)
			}
			var out command.Outcome
			switch txn := db.Txn(false); {
			case q.Resource == entity.QuotaKeyVersions, q.Resource == entity.QuotaLoginTokens:
				continue // the state machine rejects neither at this protocol version
			case q.Resource == entity.QuotaCertificates:
				setRoles(db, entity.Admin) // others cannot use the last tenth
				out = checkCertificateQuota(db.Txn(false), command.StoreCertificates{Tenant: "ten-a", By: user}, 1, nil)
			case strings.HasPrefix(q.Resource, "secret_"):
				out = checkSecretQuota(txn, "ten-a", user, secretUsage{1, 1, 1})
			case strings.HasPrefix(q.Resource, "kmip_"):
				out = checkObjectQuota(txn, entity.SecretRef{Tenant: "ten-a", Store: user}, 1, 1)
			default:
				out = checkQuota(txn, count, "ten-a", user)
			}
			message, _ := command.RejectionMessage(out.Detail)
			named := strings.Contains(message, q.Setting()) && strings.Contains(message, fmt.Sprint(limit))
			if strings.HasPrefix(q.Resource, "secret_") {
				named = named && strings.Contains(message, "max_versions")
			}
			if used < limit && out.Refused != 0 || used == limit && !named {
				t.Errorf("%s at %d: %q", q.Setting(), used, message)
			}
		}
		if setRoles(db, entity.Admin); q.Scope == entity.PerDeveloper && NewView(db, 0).QuotaUsage()[i].NearlyFull() {
			t.Errorf("%s warns of an administrator", q.Setting())
		}
	}
	if slices.ContainsFunc(NewView(New(), 0).QuotaUsage(), func(u entity.QuotaUsage) bool { return u.NearlyFull() }) {
		t.Error("an empty state is nearly full")
	}
}
