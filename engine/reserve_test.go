package engine_test

import (
	"testing"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

func TestReserveLevels(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	operator, owner := w.User(entity.Operator), w.User(entity.Owner)

	levelOf := func(call *usecase.Call, action rbac.Action) audit.Reserve {
		w.Check(w.Engine.Admission.RecordOutcome(t.Context(), call, action, "", nil))
		return w.Audit.Last.Load().Reserve
	}

	for name, c := range map[string]struct {
		call   *usecase.Call
		action rbac.Action
		want   audit.Reserve
	}{
		"an operator reads the settings": {testbed.CallOf(operator), rbac.ReadClusterSettings, audit.ReserveRecoveryReads},
		"an operator presents a passkey": {testbed.CallOf(operator), rbac.BeginPasskeyLogin, audit.ReserveRecoveryReads},
		"single sign-on begins":          {testbed.CallOf(nil), rbac.BeginSignIn, audit.ReserveLogins},
		"an operator polls the cluster":  {testbed.CallOf(operator), rbac.ReadCluster, audit.ReserveOperators},
		"a page refreshes itself":        {&usecase.Call{Subject: operator, Background: true}, rbac.WhoAmI, audit.ReserveNone},
		"a tenant's owner reads":         {testbed.CallOf(owner), rbac.ListSessions, audit.ReserveNone},
		"an owner lists the legal holds": {testbed.CallOf(owner), rbac.ListAuditHolds, audit.ReserveOperators},
		"an application logs in":         {testbed.CallOf(nil), rbac.TokenLogin, audit.ReserveNone},
	} {
		if got := levelOf(c.call, c.action); got != c.want {
			t.Errorf("%s: got level %d, want %d", name, got, c.want)
		}
	}

	for _, action := range []rbac.Action{rbac.ReadOverview, rbac.Decrypt, rbac.BeginPasskeyLogin} {
		if got := levelOf(w.Call(), action); got != audit.ReserveNone {
			t.Errorf("an application's %s: got level %d, want none", action, got)
		}
	}
}
