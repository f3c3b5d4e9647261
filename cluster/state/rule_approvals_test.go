package state

import (
	"bytes"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/tools/dev/testenv"
)

// vote returns a user's approval of the request in statetest.FullTenant. In that request, user 1 of ten-a asks to
// destroy OrchardKey(1, 1), which needs two approvals.

func vote(user int, at int64, changes ...func(*command.DecideApproval)) command.DecideApproval {
	c := approveFirst(user)
	c.Decision.At = at
	for _, change := range changes {
		change(&c)
	}
	return c
}

func voteAgainst(c *command.DecideApproval) { c.Decision.Approve = false }

func withdraw(id string, user int) command.CancelApproval {
	return command.CancelApproval{Tenant: "ten-a", ID: id, User: statetest.UserID("ten-a", user), At: 300}
}

func requestOf(t testing.TB, db *memdb.MemDB) *entity.Approval {
	t.Helper()
	a := tenantA(db).Approval(statetest.ApprovalOne)
	if a == nil {
		t.Fatal("the request is gone")
	}
	return a
}

func TestApprovalsRefuse(t *testing.T) {
	testenv.Sequential(t)
	old := statetest.OrchardKey(1, 1)
	request := func(f func(*entity.Approval)) command.Command {
		c := statetest.NewRequest("ten-a", "approval_2", statetest.UserID("ten-a", 1), 2, entity.ActionDestroyKey, statetest.Destruction("ten-a", old))
		f(&c.Approval)
		return c
	}
	holding := func(c command.Command) command.Command {
		return request(func(a *entity.Approval) { a.Command = statetest.Encoded(c) })
	}
	long := strings.Repeat("r", entity.ReasonMax+1)
	const invalid, number, rights = "request for approval is not valid", "number of approvers was changed", "rights of the one who wanted it"
	const gone, decided = "request for approval does not exist", "decided already: it is "
	assertRejections(t, map[string]rejectionCase{
		"no tenant":       {request(func(a *entity.Approval) { a.Tenant = "ten-z" }), fault.NotFound, "tenant does not exist", nil},
		"no id":           {request(func(a *entity.Approval) { a.ID = "" }), fault.Malformed, invalid, nil},
		"zero in id":      {request(func(a *entity.Approval) { a.ID = "a\x00" }), fault.Malformed, invalid, nil},
		"long reason":     {request(func(a *entity.Approval) { a.Reason = long }), fault.Malformed, invalid, nil},
		"ends at once":    {request(func(a *entity.Approval) { a.ExpiresAt = a.CreatedAt }), fault.Malformed, invalid, nil},
		"executed before": {request(func(a *entity.Approval) { a.State = entity.ApprovalExecuted }), fault.Malformed, invalid, nil},
		"no state":        {request(func(a *entity.Approval) { a.State = entity.ApprovalUnknown }), fault.Malformed, invalid, nil},
		"decided before": {request(func(a *entity.Approval) {
			a.Decisions = []entity.Decision{{User: statetest.UserID("ten-a", 3), Approve: true, At: 1}}
		}), fault.Malformed, invalid, nil},
		"with a time":           {request(func(a *entity.Approval) { a.DecidedAt = 1 }), fault.Malformed, invalid, nil},
		"another act":           {request(func(a *entity.Approval) { a.Act = entity.ActionDeleteTenant }), fault.Malformed, invalid, nil},
		"no act":                {request(func(a *entity.Approval) { a.Act = "" }), fault.Malformed, invalid, nil},
		"a command of no act":   {request(func(a *entity.Approval) { a.Act, a.Command = "", statetest.Encoded(command.LeaseUsage{Key: old}) }), fault.Malformed, invalid, nil},
		"another act's command": {holding(deletion(1, 5)), fault.Malformed, invalid, nil},
		"a cancellation":        {holding(cancelDestruction(old)), fault.Malformed, invalid, nil},
		"a destruction itself":  {holding(destroy(old, 5)), fault.Malformed, invalid, nil},
		"key of another tenant": {holding(statetest.Destruction("ten-b", statetest.OrchardKey(2, 1))), fault.Malformed, invalid, nil},
		"asks for one":          {request(func(a *entity.Approval) { a.Required = 1 }), fault.Conflict, number, nil},
		"asks for none":         {request(func(a *entity.Approval) { a.Required = 0 }), fault.Conflict, number, nil},
		"needs none by now":     {request(func(*entity.Approval) {}), fault.Conflict, number, []command.Command{noApprovals}},
		"needs none, asks none": {request(func(a *entity.Approval) { a.Required = 0 }), fault.Conflict, number, []command.Command{noApprovals}},
		"needs three by now":    {request(func(*entity.Approval) {}), fault.Conflict, number, []command.Command{statetest.Settings(2, statetest.Rule(entity.ActionDestroyKey, 3))}},
		"used id":               {request(func(a *entity.Approval) { a.ID = statetest.ApprovalOne }), fault.Conflict, "exists already", nil},
		"requester unknown":     {request(func(a *entity.Approval) { a.Requester = "usr-none" }), fault.Forbidden, rights, nil},
		"no requester":          {request(func(a *entity.Approval) { a.Requester = "" }), fault.Forbidden, rights, nil},
		"requester disabled":    {request(func(a *entity.Approval) { a.Revision = 1 }), fault.Forbidden, rights, []command.Command{statusOf(1, entity.Disabled)}},
		"requester, later":      {request(func(a *entity.Approval) { a.Revision = 1 }), fault.Forbidden, rights, nil},
		"requester's tenant": {request(func(a *entity.Approval) { a.Requester = statetest.UserID("ten-b", 1) }), fault.Forbidden, rights, []command.Command{
			command.SetTenantStatus{Tenant: "ten-b", Status: entity.Disabled},
		}},

		"decide: unknown":         {vote(3, 200, func(c *command.DecideApproval) { c.ID = "approval_9" }), fault.NotFound, gone, nil},
		"decide: of another":      {vote(3, 200, func(c *command.DecideApproval) { c.Tenant, c.Decision.User = "ten-b", statetest.UserID("ten-b", 3) }), fault.NotFound, gone, []command.Command{command.ScheduleTenantDeletion{Tenant: "ten-b", At: 1}, command.DeleteTenant{Tenant: "ten-b", At: 2}}},
		"decide: user of ten-b":   {vote(3, 200, func(c *command.DecideApproval) { c.Decision.User = statetest.UserID("ten-b", 3) }), fault.Malformed, "decision is not valid", nil},
		"decide: unknown user":    {vote(99, 200), fault.Malformed, "decision is not valid", nil},
		"decide: disabled user":   {vote(3, 200), fault.Malformed, "decision is not valid", []command.Command{statusOf(3, entity.Disabled)}},
		"decide: no time":         {vote(3, 0), fault.Malformed, "decision is not valid", nil},
		"decide: long reason":     {vote(3, 200, func(c *command.DecideApproval) { c.Decision.Reason = long }), fault.Malformed, "decision is not valid", nil},
		"decide: the requester":   {vote(1, 200), fault.Forbidden, "cannot approve it", nil},
		"reject: the requester":   {vote(1, 200, voteAgainst), fault.Forbidden, "cannot approve it", nil},
		"decide: twice":           {vote(3, 201), fault.Conflict, "the user has decided already", []command.Command{vote(3, 200)}},
		"decide: once each way":   {vote(3, 201, voteAgainst), fault.Conflict, "the user has decided already", []command.Command{vote(3, 200)}},
		"decide: expired":         {vote(3, statetest.ExpiryTime), fault.Conflict, "has expired", nil},
		"decide: second, expired": {vote(4, statetest.ExpiryTime), fault.Conflict, "has expired", []command.Command{vote(3, 200)}},
		"decide: executed":        {vote(2, 202), fault.Conflict, decided + "executed", []command.Command{vote(3, 200), vote(4, 201)}},
		"decide: rejected":        {vote(4, 202), fault.Conflict, decided + "rejected", []command.Command{vote(3, 200, voteAgainst)}},
		"decide: cancelled":       {vote(4, 202), fault.Conflict, decided + "cancelled", []command.Command{withdraw(statetest.ApprovalOne, 1)}},
		"decide: failed":          {vote(2, 202), fault.Conflict, decided + "failed", []command.Command{rolesOf(1, entity.Owner), vote(3, 200), vote(4, 201)}},

		"cancel: unknown":      {withdraw("approval_9", 1), fault.NotFound, gone, nil},
		"cancel: another user": {withdraw(statetest.ApprovalOne, 2), fault.Forbidden, "only the one who wanted", nil},
		"cancel: twice":        {withdraw(statetest.ApprovalOne, 1), fault.Conflict, decided + "cancelled", []command.Command{withdraw(statetest.ApprovalOne, 1)}},
		"cancel: executed":     {withdraw(statetest.ApprovalOne, 1), fault.Conflict, decided + "executed", []command.Command{vote(3, 200), vote(4, 201)}},
		"cancel: rejected":     {withdraw(statetest.ApprovalOne, 1), fault.Conflict, decided + "rejected", []command.Command{vote(3, 200, voteAgainst)}},
	})
}

// TestApprovalByTwo checks that the action, including its waiting period, starts only with the second approval.
func TestApprovalByTwo(t *testing.T) {
	db := world(t)
	out := applyAll(t, db, vote(3, 200, func(c *command.DecideApproval) { c.Decision.Reason = "agreed" }))[0]
	a := requestOf(t, db)
	if out != (command.Outcome{Approval: entity.ApprovalPending}) || a.State != entity.ApprovalPending || a.DecidedAt != 0 ||
		!reflect.DeepEqual(a.Decisions, []entity.Decision{{User: statetest.UserID("ten-a", 3), At: 200, Approve: true, Reason: "agreed"}}) {
		t.Fatalf("vote: got %+v, %+v, want a pending request with only the approval of user 3", out, a)
	}
	if v := tenantA(db).Version(statetest.OrchardKey(1, 1)); v.DestroyAt != 0 {
		t.Fatalf("it was done after one approval: %+v", v)
	}
	out = applyAll(t, db, vote(2, 700))[0]
	a = requestOf(t, db)
	if out != (command.Outcome{Approval: entity.ApprovalExecuted}) || a.State != entity.ApprovalExecuted || a.DecidedAt != 700 || len(a.Decisions) != 2 {
		t.Fatalf("vote: got %+v, %+v, want ApprovalExecuted at 700 with 2 decisions", out, a)
	}
	if v := tenantA(db).Version(statetest.OrchardKey(1, 1)); v.DestroyAt != 700+1000 || v.Reason != "because" {
		t.Fatalf("key version: got %+v, want DestroyAt 1700 and the request's reason", v)
	}
	if NewView(db, 0).Tenant("ten-b").Approval(statetest.ApprovalOne).State != entity.ApprovalPending || NewView(db, 0).Tenant("ten-b").Version(statetest.OrchardKey(2, 1)).DestroyAt != 0 {
		t.Fatal("another tenant's request was decided")
	}
}

func TestApprovalRejectedAndCanceled(t *testing.T) {
	db := world(t)
	out := applyAll(t, db, vote(4, 200), vote(3, 201, voteAgainst))[1]
	if a := requestOf(t, db); out != (command.Outcome{Approval: entity.ApprovalRejected}) || a.State != entity.ApprovalRejected || a.DecidedAt != 201 || len(a.Decisions) != 2 {
		t.Fatalf("vote: got %+v, %+v, want ApprovalRejected at 201 with 2 decisions", out, a)
	}
	db = world(t)
	mustApply(t, db, withdraw(statetest.ApprovalOne, 1))
	if a := requestOf(t, db); a.State != entity.ApprovalCanceled || a.DecidedAt != 300 {
		t.Fatalf("request: got %+v, want ApprovalCanceled at 300", a)
	}
	if v := tenantA(db).Version(statetest.OrchardKey(1, 1)); v.DestroyAt != 0 {
		t.Fatalf("key version: got %+v, want no scheduled destruction", v)
	}
}

// TestApprovalCountsUsersAsTheyAre checks that an approval no longer counts if the approver is disabled, deleted or
// given other roles while the request is pending. A re-enabled user may approve again.
func TestApprovalCountsUsersAsTheyAre(t *testing.T) {
	for name, c := range map[string]struct {
		changes []command.Command
		again   bool
	}{
		"disabled":              {[]command.Command{statusOf(3, entity.Disabled)}, false},
		"disabled, and enabled": {[]command.Command{statusOf(3, entity.Disabled), statusOf(3, entity.Enabled)}, true},
		"deleted":               {[]command.Command{deletionOf(3)}, false},
		"other roles":           {[]command.Command{rolesOf(3, entity.Viewer)}, true},
	} {
		t.Run(name, func(t *testing.T) {
			db := world(t)
			mustApply(t, db, vote(3, 200))
			mustApply(t, db, c.changes...)
			if n := len(requestOf(t, db).Decisions); n != 0 {
				t.Fatalf("%d decisions are left", n)
			}
			if out := applyAll(t, db, vote(4, 201))[0]; out.Refused != 0 || out.Approval != entity.ApprovalPending {
				t.Fatalf("vote: got %+v, want ApprovalPending", out)
			}
			last := vote(2, 202)
			if c.again {
				last = vote(3, 202)
			}
			if out := applyAll(t, db, last)[0]; out.Refused != 0 || out.Approval != entity.ApprovalExecuted {
				t.Fatalf("vote: got %+v, want ApprovalExecuted", out)
			}
		})
	}
	// Approvals by other users, of other requests or of decided requests are not withdrawn.
	db := world(t)
	second := statetest.NewRequest("ten-a", "approval_2", statetest.UserID("ten-a", 1), 2, entity.ActionDestroyKey, statetest.Destruction("ten-a", statetest.OrchardKey(1, 1)))
	mustApply(t, db, second, vote(3, 200), vote(4, 201), vote(4, 202, func(c *command.DecideApproval) { c.ID = "approval_2" }), rolesOf(3, entity.Viewer))
	if a, b := requestOf(t, db), tenantA(db).Approval("approval_2"); len(a.Decisions) != 2 || len(b.Decisions) != 1 {
		t.Fatalf("requests: got %+v, %+v, want 2 decisions and 1 decision", a, b)
	}
}

// TestApprovalFails checks that an approved request is marked as failed, with a reason, if the requester's permissions
// have changed or the command is no longer valid.
func TestApprovalFails(t *testing.T) {
	const rights = "the rights of the one who wanted it have changed"
	for name, c := range map[string]struct {
		changes []command.Command
		detail  string
	}{
		"requester disabled":   {[]command.Command{statusOf(1, entity.Disabled)}, rights},
		"disabled and enabled": {[]command.Command{statusOf(1, entity.Disabled), statusOf(1, entity.Enabled)}, rights},
		"requester deleted":    {[]command.Command{deletionOf(1)}, rights},
		"requester's roles":    {[]command.Command{rolesOf(1, entity.Admin)}, rights},
		"already scheduled":    {[]command.Command{noApprovals, statetest.Destruction("ten-a", statetest.OrchardKey(1, 1)), statetest.Settings(3, statetest.Rule(entity.ActionDestroyKey, 2))}, "already as asked"},
		"version gone":         {nil, "the key version does not exist"},
	} {
		t.Run(name, func(t *testing.T) {
			db := world(t)
			mustApply(t, db, c.changes...)
			if c.changes == nil {
				edit(db, func(txn *memdb.Txn) {
					drop(txn, tableVersions, first[keys.Version](txn, tableVersions, indexID, statetest.OrchardKey(1, 1)))
				})
			}
			out := applyAll(t, db, vote(3, 200), vote(4, 201))[1]
			a := requestOf(t, db)
			if out.Refused != 0 || out.Approval != entity.ApprovalFailed || !strings.Contains(out.Detail, c.detail) ||
				a.State != entity.ApprovalFailed || a.DecidedAt != 201 || len(a.Decisions) != 2 {
				t.Fatalf("vote: got %+v, %+v, want ApprovalFailed at 201 with 2 decisions and %q in the detail",
					out, a, c.detail)
			}
			if v := tenantA(db).Version(statetest.OrchardKey(1, 1)); v != nil && v.DestroyAt == 1201 {
				t.Fatal("it was done")
			}
		})
	}
}

// TestRequiredApprovalsNeverDecrease checks that a settings change can raise the number of approvals that a pending
// request needs, but not lower it.
func TestRequiredApprovalsNeverDecrease(t *testing.T) {
	for name, c := range map[string]struct {
		rules []entity.ApprovalRule
		votes int
	}{
		"more":  {[]entity.ApprovalRule{statetest.Rule(entity.ActionDestroyKey, 3)}, 3},
		"fewer": {[]entity.ApprovalRule{statetest.Rule(entity.ActionDestroyKey, 1)}, 2},
		"none":  {nil, 2},
	} {
		t.Run(name, func(t *testing.T) {
			db := world(t)
			mustApply(t, db, statetest.Settings(2, c.rules...))
			for i := 1; i <= c.votes; i++ {
				want := entity.ApprovalPending
				if i == c.votes {
					want = entity.ApprovalExecuted
				}
				if out := applyAll(t, db, vote(1+i, 200))[0]; out.Approval != want || out.Refused != 0 {
					t.Fatalf("approval %d: %+v", i, out)
				}
			}
		})
	}
}

// TestApprovalOfEachAction checks that each action is executed once, at the time of the last approval.
func TestApprovalOfEachAction(t *testing.T) {
	wanted := statetest.Settings(2, statetest.Rule(entity.ActionDestroyKey, 1), statetest.Rule(entity.ActionDeleteTenant, 1), statetest.Rule(entity.ActionChangeSettings, 1))
	operator := statetest.UserID("ten-b", 1)
	for act, c := range map[entity.ApprovalAction]struct {
		command command.Command
		done    func(*TenantView) bool
	}{
		entity.ActionDestroyKey: {statetest.Destruction("ten-a", statetest.OrchardKey(1, 1)), func(v *TenantView) bool { return v.Version(statetest.OrchardKey(1, 1)).DestroyAt == 1700 }},
		entity.ActionDeleteTenant: {deletion(100, 1000), func(v *TenantView) bool {
			return v.Record().DeleteAt == 1700 && v.Record().Status == entity.Disabled
		}},
		entity.ActionChangeSettings: {statetest.Settings(3, statetest.Rule(entity.ActionDeleteTenant, 2)), func(v *TenantView) bool {
			return v.Record().EffectiveSettings().Approvers(entity.ActionDeleteTenant) == 2 && v.Record().EffectiveSettings().Revision == 3
		}},
	} {
		t.Run(string(act), func(t *testing.T) {
			db := world(t)
			// The requester may be an operator from another tenant. The approvers belong to the affected tenant.
			mustApply(t, db, wanted, statetest.NewRequest("ten-a", "approval_2", operator, 1, act, c.command))
			if c.done(tenantA(db)) {
				t.Fatal("it was done before")
			}
			out := applyAll(t, db, vote(3, 700, func(c *command.DecideApproval) { c.ID = "approval_2" }))[0]
			if out != (command.Outcome{Approval: entity.ApprovalExecuted}) || !c.done(tenantA(db)) {
				t.Fatalf("vote: got %+v, want ApprovalExecuted and the operation applied", out)
			}
		})
	}
	// The request fails if the operator's own tenant is disabled.
	db := world(t)
	mustApply(t, db, wanted, statetest.NewRequest("ten-a", "approval_2", operator, 1, entity.ActionDeleteTenant, deletion(100, 1000)),
		command.SetTenantStatus{Tenant: "ten-b", Status: entity.Disabled})
	if out := applyAll(t, db, vote(3, 700, func(c *command.DecideApproval) { c.ID = "approval_2" }))[0]; out.Approval != entity.ApprovalFailed {
		t.Fatalf("vote: got %+v, want ApprovalFailed", out)
	}
}

// TestApprovalOfAnEndlessWait checks that the destruction time is checked for overflow again when the request is
// approved.
func TestApprovalOfAnEndlessWait(t *testing.T) {
	db := world(t)
	mustApply(t, db, statetest.NewRequest("ten-a", "approval_2", statetest.UserID("ten-a", 1), 2, entity.ActionDestroyKey,
		statetest.Changed(statetest.Destruction("ten-a", statetest.OrchardKey(1, 1)), func(c *command.ScheduleDestruction) { c.Wait = math.MaxInt64 - 100 })))
	second := func(c *command.DecideApproval) { c.ID = "approval_2" }
	if out := applyAll(t, db, vote(3, 200, second), vote(4, 201, second))[1]; out.Approval != entity.ApprovalFailed {
		t.Fatalf("vote: got %+v, want ApprovalFailed", out)
	}
}

// TestApprovalsAreBounded checks how a new request prunes old ones. Requests past the retention period are always
// deleted, other closed ones are deleted oldest first when the limit is reached, and pending ones are kept.
func TestApprovalsAreBounded(t *testing.T) {
	const at = approvalRetention + 10_000
	one := func(tenant, id string, created int64) *entity.Approval {
		c := statetest.NewRequest(tenant, id, statetest.UserID(tenant, 1), 2, entity.ActionDestroyKey, statetest.Destruction(tenant, statetest.OrchardKey(1, 1)))
		c.Approval.CreatedAt, c.Approval.ExpiresAt = created, created+5000
		return &c.Approval
	}
	fill := func(t *testing.T, n int, of func(i int, a *entity.Approval)) *memdb.MemDB {
		db := world(t)
		edit(db, func(txn *memdb.Txn) {
			drop(txn, tableApprovals, first[entity.Approval](txn, tableApprovals, indexID, "ten-a", statetest.ApprovalOne))
			for i := range n {
				a := one("ten-a", fmt.Sprintf("a-%04d", i), at-1)
				of(i, a)
				put(txn, tableApprovals, a)
			}
		})
		return db
	}
	ask := func(t *testing.T, db *memdb.MemDB, tenant string) command.Outcome {
		return applyAll(t, db, command.RequestApproval{Approval: *one(tenant, "the-new", at)})[0]
	}
	ids := func(db *memdb.MemDB) string {
		var b bytes.Buffer
		for a := range tenantA(db).ApprovalsIn(entity.Span{}) {
			b.WriteString(a.ID + " ")
		}
		return b.String()
	}
	t.Run("long ago", func(t *testing.T) {
		db := fill(t, 6, func(i int, a *entity.Approval) {
			switch i {
			case 0: // expired just before and exactly at the cutoff
				a.ExpiresAt = at - approvalRetention - 1
			case 1:
				a.ExpiresAt = at - approvalRetention
			case 2: // decided just before and exactly at the cutoff
				a.State, a.DecidedAt = entity.ApprovalRejected, at-approvalRetention-1
			case 3:
				a.State, a.DecidedAt = entity.ApprovalExecuted, at-approvalRetention
			case 4:
				a.State, a.DecidedAt, a.ExpiresAt = entity.ApprovalCanceled, at-5, 1
			}
		})
		if out := ask(t, db, "ten-a"); out.Refused != 0 || ids(db) != "a-0001 a-0003 a-0004 a-0005 the-new " {
			t.Fatalf("got %+v, requests %s, want success and a-0001 a-0003 a-0004 a-0005 the-new", out, ids(db))
		}
		if NewView(db, 0).Tenant("ten-b").Approval(statetest.ApprovalOne) == nil {
			t.Fatal("another tenant's request went")
		}
	})
	t.Run("all wait", func(t *testing.T) {
		db := fill(t, maxApprovals, func(int, *entity.Approval) {})
		before := NewView(db, 0).Digest()
		if out := ask(t, db, "ten-a"); out.Refused != fault.Conflict || !strings.Contains(out.Detail, "too many") || NewView(db, 0).Digest() != before {
			t.Fatalf("request: got %+v, want Conflict for too many requests and an unchanged state", out)
		}
		if out := ask(t, db, "ten-b"); out.Refused != 0 {
			t.Fatalf("another tenant's requests count: %+v", out)
		}
	})
	t.Run("one less", func(t *testing.T) {
		db := fill(t, maxApprovals-1, func(int, *entity.Approval) {})
		if out := ask(t, db, "ten-a"); out.Refused != 0 || len(allApprovals(tenantA(db))) != maxApprovals {
			t.Fatalf("request: got %+v, want success and %d stored requests", out, maxApprovals)
		}
	})
	t.Run("two ended lately", func(t *testing.T) {
		db := fill(t, maxApprovals, func(i int, a *entity.Approval) {
			switch i {
			case 10:
				a.State, a.DecidedAt = entity.ApprovalCanceled, at-20
			case 20:
				a.ExpiresAt = at - 30
			}
		})
		out := ask(t, db, "ten-a")
		if out.Refused != 0 || tenantA(db).Approval("a-0020") != nil || tenantA(db).Approval("a-0010") == nil || len(allApprovals(tenantA(db))) != maxApprovals {
			t.Fatalf("got %+v, %d requests, want success and %d requests, with a-0010 and without a-0020",
				out, len(allApprovals(tenantA(db))), maxApprovals)
		}
	})
}

func allApprovals(t *TenantView) []*entity.Approval {
	return slices.Collect(t.ApprovalsIn(entity.Span{}))
}
