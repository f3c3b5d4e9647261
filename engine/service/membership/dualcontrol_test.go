package membership_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/incidents"
	"cryptoserve/engine/service/membership"
	"cryptoserve/engine/service/settings"
	"cryptoserve/engine/usecase"
)

var (
	ownerAndOperator = []entity.Role{entity.Owner, entity.Operator}
	confirmed        = settings.SettingsOptions{Confirm: true}
)

// team is a new cluster and its operators. A user's ID is "user_" and the name.
type team struct {
	*enginetest.Node
	t       *testing.T
	streams int
}

func newTeam(t *testing.T, owners ...string) *team {
	return newTeamOn(t, enginetest.New(t), owners...)
}

func newTeamOn(t *testing.T, n *enginetest.Node, owners ...string) *team {
	w := &team{Node: n, t: t, streams: 100}
	cluster := *w.State.View().Cluster()
	cluster.TwoPeople = true
	w.State.Rollback(enginetest.Snapshot{})
	w.Apply(command.CreateCluster{Cluster: cluster}, command.CreateTenant{Tenant: entity.Tenant{
		ID: enginetest.TenantID, Name: "default", Status: entity.Enabled, CreatedAt: enginetest.Start,
	}})
	w.AddMember(1)
	for _, name := range owners {
		w.AddUser(entity.User{ID: "user_" + name, Name: name, Roles: ownerAndOperator, Password: "initial"})
	}
	return w
}

func (w *team) now() int64 { return w.Clock.Now().UnixMilli() }

func (w *team) user(name string) *entity.User { return w.State.View().User("user_" + name) }

// as logs a user in. If they cannot log in, the call is unauthenticated.
func (w *team) as(name string) *usecase.Call {
	c := enginetest.UserCall("user_" + name)
	c.Subject.Session = testbed.RandomHash()
	if u := w.user(name); u != nil && u.Active() && u.HasCredential() {
		w.Apply(command.CreateSession{Session: entity.Session{
			Hash: c.Subject.Session, User: u.ID, Tenant: u.Tenant, CreatedAt: w.now(), ExpiresAt: w.now() + 60_000,
		}})
	}
	return c
}

// propose commits a user's command directly, which avoids hashing passwords.
func (w *team) propose(name string, c command.Command) error {
	u := w.user(name)
	encoded, err := command.Encode(c)
	w.Check(err)
	return testbed.Second(w.State.Propose(w.t.Context(), command.Guarded{
		Tenant: u.Tenant, User: u.ID, Revision: u.Revision, Session: w.as(name).Subject.Session, At: w.now(),
		Command: encoded,
	}))
}

func (w *team) invite(by, name string) error {
	i := entity.Invitation{
		ID: "invitation_" + name, Tenant: enginetest.TenantID, Hash: testbed.RandomHash(), Roles: ownerAndOperator,
		CreatedBy: "user_" + by, CreatedAt: w.now(), ExpiresAt: w.now() + 1,
	}
	if err := w.propose(by, command.CreateInvitation{Invitation: i}); err != nil {
		return err
	}
	u := entity.User{ID: "user_" + name, Name: name, Password: "chosen", CreatedAt: w.now() + 1}
	w.Apply(command.AcceptInvitation{Hash: i.Hash, User: u, At: w.now()})
	return nil
}

func (w *team) reset(by, name string) error {
	return w.propose(by, command.SetPassword{
		Tenant: enginetest.TenantID, User: "user_" + name, Password: "set by " + by, By: "user_" + by,
	})
}

func (w *team) change(by, action string, users ...string) error {
	return testbed.Second(w.Engine.Membership.ChangeDualControl(w.t.Context(), w.as(by), action, users, ""))
}

func (w *team) approveAddition(by, user, request string) error {
	return testbed.Second(w.Engine.Membership.ChangeDualControl(w.t.Context(), w.as(by), "add", []string{user}, request))
}

func (w *team) disable(by, name string, disabled bool) error {
	return testbed.Second(w.Engine.Users.SetUserDisabled(w.t.Context(), w.as(by), "user_"+name, disabled))
}

func (w *team) status() *membership.DualControlStatus {
	return w.Engine.Membership.DualControlStatus(backups.AllNames)
}

func (w *team) request(by string) (*settings.SettingsChange, error) {
	w.streams++
	set := map[string]any{"limits.streams": fmt.Sprint(w.streams)}
	return w.Engine.Settings.ChangeClusterSettings(w.t.Context(), w.as(by), set, nil, confirmed)
}

func (w *team) approve(by, request string) error {
	return testbed.Second(w.Engine.Settings.ApproveClusterSettings(w.t.Context(), w.as(by), request, confirmed))
}

// completes reports whether a change of the cluster settings takes effect if one user requests it and the others
// approve it. It leaves the state unchanged.
func (w *team) completes(requester string, approvers ...string) bool {
	defer w.State.Rollback(w.State.Snapshot())
	if change, err := w.request(requester); err == nil && change.NeedsApproval {
		for _, name := range approvers {
			_ = w.approve(name, change.Request) // the revision shows the result
		}
	}
	return w.State.View().ClusterSettings() != nil
}

func (w *team) wantAlone(want ...string) {
	w.t.Helper()
	if got := w.status().ActingAlone; !slices.Equal(got, want) {
		w.t.Fatalf("%v can act alone, want %v", got, want)
	}
}

func (w *team) hasNotice(code string) bool {
	status, err := w.Engine.Membership.ClusterStatus(w.t.Context(), w.as(w.activeOperator()))
	w.Check(err)
	return strings.Contains(fmt.Sprint(status.Notices), code)
}

func (w *team) activeOperator() string {
	list := w.State.View().Tenant(enginetest.TenantID).PrivilegedUsers()
	return list[slices.IndexFunc(list, (*entity.User).MayApprove)].Name
}

// history is a random sequence of operations. Any of them may be rejected.
type history struct {
	*team
	*rand.Rand
	names   []string
	backups []string
}

func (h *history) step() string {
	pick := func() string { return h.names[h.IntN(len(h.names))] }
	ctx, by, second, target := h.t.Context(), pick(), pick(), pick()
	if h.IntN(3) > 0 {
		by = h.activeOperator()
	}
	var err error
	kind := []string{
		"invite", "invite", "roles", "reset", "offboard", "toggle", "backup", "restore", "wait",
		"enable", "add", "add", "remove", "disable",
	}[h.IntN(14)]
	switch kind {
	case "invite":
		target = fmt.Sprint("invited", len(h.names))
		if len(h.names) < 5 && h.invite(by, target) == nil {
			h.names = append(h.names, target)
		}
	case "roles":
		roles := ownerAndOperator[:1+h.IntN(2)]
		_, err = h.Engine.Users.SetUserRoles(ctx, h.as(by), "user_"+target, roles)
	case "reset":
		approver := slices.Contains(h.status().Approvers, target)
		if err = h.reset(by, target); err == nil && approver && by != target {
			h.t.Errorf("%s took over the account of approver %s", by, target)
		}
	case "offboard":
		in := incidents.UserIncident{Offboard: true}
		_, err = h.Engine.Incidents.ContainUser(ctx, h.as(by), "user_"+target, in, usecase.AnyPlan)
	case "toggle":
		err = h.disable(by, target, h.user(target).Active())
	case "backup":
		run, err := h.Engine.Backups.CreateBackup(ctx, h.Call(), "local")
		h.Check(err)
		h.backups = append(h.backups, run.Backup)
	case "restore":
		if len(h.backups) > 0 {
			id, in := h.backups[h.IntN(len(h.backups))], backups.RestoreSpec{Force: h.IntN(2) == 0, Reason: "test"}
			if _, err = h.Engine.Backups.RestoreBackup(ctx, h.as(by), id, in); err != nil {
				_, err = h.Engine.Backups.RestoreBackup(ctx, h.as(second), id, in)
			}
		}
	case "wait":
		h.Clock.Advance(24 * time.Hour)
	default:
		users := map[string][]string{"enable": {by, target}, "add": {target}, "remove": {target}}[kind]
		if err = h.change(by, kind, users...); err != nil {
			err = h.change(second, kind, users...)
		}
	}
	h.Clock.Advance(time.Minute)
	return fmt.Sprintf("%s %s by %s and %s: %v", kind, target, by, second, err)
}

func TestStatusSaysWhoCanActAlone(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			names := []string{"ann", "bob"}[:1+seed%2]
			h := &history{team: newTeam(t, names...), Rand: rand.New(rand.NewPCG(seed, 0)), names: names}
			for range 40 {
				t.Log(h.step())
				status := h.status()
				for _, name := range h.names {
					says := slices.Contains(status.ActingAlone, name)
					if did := h.completes(name, name); did != says {
						t.Fatalf("%s acted alone: %t, but the status is %+v", name, did, status)
					}
					if says && len(status.Approvers) > 1 {
						t.Fatalf("%s acts alone despite the approvers %v", name, status.Approvers)
					}
				}
			}
		})
	}
}

func TestTwoApproversAreNeededWhoeverStarts(t *testing.T) {
	t.Parallel()
	w := newTeam(t, "ann")
	w.Check(w.invite("ann", "bob"))
	w.wantAlone("ann")
	if !w.hasNotice(membership.CodeDualControlOff) {
		t.Error("no finding reports that the first owner acts alone")
	}
	w.Check(w.change("ann", "enable", "ann", "bob"))
	w.Check(w.invite("ann", "puppet"))
	w.wantAlone()
	for _, c := range []struct {
		users string
		want  bool
	}{
		{"ann bob", true}, {"bob ann", true}, {"puppet ann bob", true},
		{"ann puppet", false}, {"puppet ann ann", false}, {"puppet puppet ann", false},
	} {
		if users := strings.Fields(c.users); w.completes(users[0], users[1:]...) != c.want {
			t.Errorf("%s complete a change: %t, want %t", c.users, !c.want, c.want)
		}
	}
	for _, by := range []string{"puppet", "ann", "ann"} {
		testbed.WantError(t, w.change(by, "add", "puppet"), fault.Forbidden, "second approver")
		testbed.WantError(t, w.change(by, "disable"), fault.Forbidden, "second approver")
	}
	testbed.WantError(t, w.reset("ann", "bob"), fault.Forbidden, "is an approver")
	passkeys := command.RemovePasskey{Tenant: enginetest.TenantID, User: "user_bob"}
	testbed.WantError(t, w.propose("ann", passkeys), fault.Forbidden, "is an approver")

	join := w.RequestJoin(2, testbed.RandomHash(), entity.JoinWrap)
	approve := func(by string) error {
		return testbed.Second(w.Engine.Membership.ApproveJoin(t.Context(), w.as(by), join.ID, fmt.Sprintf("%x", join.Fingerprint())))
	}
	for _, by := range []string{"puppet", "ann", "ann"} {
		testbed.WantError(t, approve(by), fault.Forbidden, "second approver")
	}
	w.Check(approve("bob"))
}

func TestPasswordResetCancelsANomination(t *testing.T) {
	t.Parallel()
	w := newTeam(t, "ann")
	w.Check(w.invite("ann", "bob"))
	w.Check(w.invite("ann", "carol"))
	w.Check(w.change("ann", "enable", "ann", "bob"))
	testbed.WantError(t, w.change("bob", "add", "carol"), fault.Forbidden, "second approver")
	w.Check(w.reset("ann", "carol"))
	testbed.WantError(t, w.change("ann", "add", "carol"), fault.Forbidden, "second approver")
	testbed.WantError(t, w.change("bob", "add", "carol"), fault.Conflict, "--verified")
}

func TestStatusReportsTheFirstUsersSecondAccount(t *testing.T) {
	t.Parallel()
	w := newTeam(t, "ann", "bob")
	w.wantAlone()
	status := w.status()
	for _, text := range []string{status.Summary, strings.Join(status.EmergencyRoutes, " ")} {
		if !strings.Contains(text, "first user") {
			t.Errorf("%q omits the first user's second account", text)
		}
	}
}

// newNomination returns a team whose approvers are ann and bob, and in which ann has invited carol.
func newNomination(t *testing.T) *team {
	w := newTeam(t, "ann")
	w.Check(w.invite("ann", "bob"))
	w.Check(w.invite("ann", "carol"))
	w.Check(w.change("ann", "enable", "ann", "bob"))
	return w
}

func TestRequestFromBeforeBecomingAnApproverDoesNotCount(t *testing.T) {
	t.Parallel()
	w := newNomination(t)
	change, err := w.request("carol")
	w.Check(err)
	testbed.WantError(t, w.change("carol", "disable"), fault.Forbidden, "second approver")
	testbed.WantError(t, w.change("ann", "add", "carol"), fault.Forbidden, "second approver")
	w.Check(w.change("bob", "add", "carol"))
	if w.approve("ann", change.Request) == nil {
		t.Error("ann completed the settings request alone")
	}
	testbed.WantError(t, w.change("ann", "disable"), fault.Forbidden, "second approver")
}

func TestNominationShowsAPasswordReset(t *testing.T) {
	t.Parallel()
	w := newNomination(t)
	nominate := func() (id, details string) {
		testbed.WantError(t, w.change("ann", "add", "carol"), fault.Forbidden, "second approver")
		list, err := w.Engine.Confirmation.ClusterRequests(t.Context(), w.as("bob"))
		w.Check(err)
		if len(list) != 1 {
			t.Fatalf("got %d requests, want 1", len(list))
		}
		return list[0].ID, strings.Join(list[0].Details, "; ")
	}
	verified, _ := nominate()
	w.Check(w.reset("ann", "carol"))
	const warning = "ann set the current password of carol"
	id, details := nominate()
	if id == verified || !strings.Contains(details, warning) {
		t.Errorf("request %s, formerly %s, hides the reset: %s", id, verified, details)
	}
	testbed.WantError(t, w.change("ann", "add", "carol"), fault.Forbidden, warning)
	testbed.WantError(t, w.change("bob", "add", "carol"), fault.Conflict, warning)
	testbed.WantError(t, w.approveAddition("bob", "carol", verified), fault.Conflict, "new credentials")
	w.Check(w.approveAddition("bob", "carol", id))
}

func TestFirstConsentToAResetAccountNeedsVerification(t *testing.T) {
	t.Parallel()
	w := newNomination(t)
	w.Check(w.reset("ann", "carol"))
	err := w.change("bob", "add", "carol")
	testbed.WantError(t, err, fault.Conflict, "ann set the current password of carol")
	testbed.WantError(t, w.change("ann", "add", "carol"), fault.Forbidden, "second approver")
	_, id, _ := strings.Cut(err.Error(), "--verified ")
	w.Check(w.approveAddition("bob", "carol", id))
}

func TestServiceUserStandsForItsIssuer(t *testing.T) {
	t.Parallel()
	w := newTeam(t, "ann", "bob", "outsider")
	_ = w.change("ann", "enable", "ann", "bob") // awaits bob
	w.Check(w.change("bob", "enable", "ann", "bob"))
	rule := entity.DualControl{Cluster: w.State.View().Cluster(), First: func(string) string { return "" }}
	rule.Operators = []*entity.User{w.user("ann"), w.user("bob"), w.user("outsider")}
	for issuer, want := range map[string]bool{"ann": true, "bob": false, "outsider": false} {
		service := &entity.User{ID: "ci", Status: entity.Enabled, Service: true, Controls: entity.ControlBy(w.user(issuer), false)}
		if got := rule.Satisfied(service, w.user("bob")); got != want {
			t.Errorf("bob completes the request of a service user of %s: %t, want %t", issuer, got, want)
		}
	}
}

func TestDisabledApproverIsReplacedAfterADay(t *testing.T) {
	t.Parallel()
	w := newTeam(t, "ann")
	w.Check(w.invite("ann", "bob"))
	w.Check(w.invite("ann", "carol"))
	w.Check(w.change("ann", "enable", "ann", "bob"))
	plan, err := w.Engine.Incidents.ContainUser(t.Context(), w.as("ann"), "user_bob", incidents.UserIncident{Offboard: true}, "")
	w.Check(err)
	if text := fmt.Sprint(plan); !strings.Contains(text, "ends dual control") {
		t.Errorf("the plan omits its effect on dual control: %s", text)
	}

	w.Check(w.disable("ann", "bob", true))
	w.Check(w.reset("ann", "bob"))
	w.Check(w.disable("ann", "bob", false))
	if w.completes("ann", "bob") || !w.hasNotice(membership.CodeApproverRevoked) {
		t.Error("the account that ann took over still approves, or no finding reports it")
	}
	w.Clock.Advance(24*time.Hour - time.Second)
	testbed.WantError(t, w.change("ann", "add", "carol"), fault.Forbidden, "one day")
	w.Clock.Advance(time.Second)
	w.wantAlone("ann")
	w.Check(w.change("ann", "add", "carol"))
	w.wantAlone()

	// With no approver left, only a recovered operator can start again.
	w.Check(w.disable("bob", "ann", true))
	w.Check(w.disable("bob", "carol", true))
	w.Clock.Advance(24 * time.Hour)
	w.wantAlone()
	hash := testbed.RandomHash()
	_, err = w.Engine.Tenants.RecoverAccess(t.Context(), w.Call(), "default", ownerAndOperator, hash)
	w.Check(err)
	dan := entity.User{ID: "user_dan", Name: "dan", Password: "chosen", CreatedAt: w.now()}
	w.Apply(command.AcceptInvitation{Hash: hash, User: dan, At: w.now()})
	w.wantAlone("dan")
	w.Check(w.change("dan", "add", "dan", "bob"))
	w.wantAlone()
}
