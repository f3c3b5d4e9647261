package periodic_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/service/signingobjects"
)

// generatedKey is an application's key that is due for rotation every day.
type generatedKey struct {
	*testbed.Fixture
	name string
}

func newGeneratedKey(t *testing.T) generatedKey {
	t.Helper()
	w := testbed.New(t)
	signer := applications.ApplicationSpec{Name: "signer", SigningGrants: []entity.SigningGrant{{Context: "user-pii", MaxKeys: 1}}}
	app, err := w.Engine.Applications.CreateApplication(t.Context(), w.Appliance(w.Tenant), signer)
	if err != nil {
		t.Fatal(err)
	}
	w.App = app

	spec := signingobjects.KeySpec{Context: "user-pii", Algorithm: "ECDSA-P256", Protection: keys.Host, Nonce: make([]byte, 16)}
	pair, err := w.Engine.SigningObjects.CreateSigningKey(t.Context(), w.Call(), spec)
	if err != nil {
		t.Fatal(err)
	}

	name := pair.Private.Key.Name
	w.Propose(command.SetKeyRotation{Tenant: w.Tenant, Name: name, Days: 1})
	return generatedKey{w, name}
}

// step runs "due", "rotate", or an action on a version, such as "withdraw:1".
func (k generatedKey) step(step string) {
	action, number, onVersion := strings.Cut(step, ":")
	v := &keys.Version{}
	if onVersion {
		v = k.Store.View().Tenant(k.Tenant).VersionNumbered("user-pii", k.name, uint32(number[0]-'0'))
	}

	now := time.Now().UnixMilli()
	wait := (300 * testbed.Day).Milliseconds()
	switch action {
	case "due":
		k.Clock.Add(int64(2 * testbed.Day))
		k.MustRunTasks()
	case "rotate":
		if _, err := k.Engine.NamedKeys.RotateKey(k.T.Context(), k.Owner(), k.name); err != nil {
			k.T.Fatal(err)
		}
	case "withdraw":
		k.Propose(command.WithdrawVersion{Tenant: k.Tenant, Key: v.ID})
	case "certify":
		k.Propose(command.StoreCertificates{Tenant: k.Tenant, Context: v.Context, By: k.App.ID, Certify: []string{v.ID}})
	case "delete", "destroy":
		k.Propose(command.ScheduleDestruction{Tenant: k.Tenant, Key: v.ID, At: now, Wait: wait, Delete: action == "delete"})
	case "cancel":
		k.Propose(command.ScheduleDestruction{Tenant: k.Tenant, Key: v.ID, At: now, Cancel: true})
	case "deactivate":
		k.Propose(command.SetVersionState{Tenant: k.Tenant, Key: v.ID, At: now, State: keys.Deactivated})
	case "minimum":
		k.Propose(command.SetMinimumVersion{Tenant: k.Tenant, Context: v.Context, KeyName: k.name, Minimum: v.Number})
	default:
		k.T.Fatalf("unknown step %q", step)
	}
}

// TestScheduleEndsNoVersionOfAGeneratedKey checks which versions the application sees after each sequence of steps and
// two more rotation periods. By then the schedule waits, which the key must report.
func TestScheduleEndsNoVersionOfAGeneratedKey(t *testing.T) {
	t.Parallel()
	for steps, want := range map[string][]uint32{
		"due":                        {1, 2},
		"rotate rotate":              {1, 3},
		"due due certify:2":          {1, 2, 3},
		"due due withdraw:2":         {1, 3},
		"due due delete:1":           {2, 3},
		"due delete:1 cancel:1":      {1, 2},
		"due destroy:1 cancel:1":     {1, 2},
		"due delete:1 due cancel:1":  {1, 2, 3},
		"due delete:1 withdraw:1":    {2},
		"due delete:2 due cancel:2":  {1, 2},
		"due minimum:2 minimum:1":    {1, 2},
		"deactivate:1 rotate":        {2},
		"rotate deactivate:2 rotate": {1, 3},

		// An incident response ends all earlier versions, in either order.
		"withdraw:1":               {2},
		"rotate withdraw:1":        {2},
		"rotate rotate withdraw:1": {3},
		"rotate withdraw:1 rotate": {3},
	} {
		t.Run(steps, func(t *testing.T) {
			t.Parallel()
			k := newGeneratedKey(t)
			for step := range strings.FieldsSeq(steps + " due due") {
				k.step(step)
			}

			info := k.Engine.NamedKeys.Info(k.Store.View().Tenant(k.Tenant), k.name)
			var visible []uint32
			for _, v := range slices.Backward(info.Versions) {
				if info.Record.HasObjects(v) {
					visible = append(visible, v.Number)
				}
			}

			if !slices.Equal(visible, want) {
				t.Errorf("the application sees the versions %v, want %v", visible, want)
			}
			if len(info.Warnings) != 1 || !strings.Contains(info.Warnings[0], "scheduled rotations wait") {
				t.Errorf("got the warnings %q, want one about the schedule", info.Warnings)
			}
		})
	}
}

func TestWaitingRotationIsInTheBacklog(t *testing.T) {
	t.Parallel()
	k := newGeneratedKey(t)
	k.step("rotate")
	k.MustRunTasks()
	k.WantBacklog(false)

	for range 2 { // the second round reuses the scan
		k.step("due")
		k.WantBacklog(false, nodes.Backlog{Type: "rotation", Pending: 1})
	}

	k.step("withdraw:2")
	k.MustRunTasks()
	k.WantBacklog(false)
}

func TestRotationThatIsNoLongerDueAddsNoVersion(t *testing.T) {
	t.Parallel()
	k := newGeneratedKey(t)

	_, err := k.Engine.NamedKeys.RotateFrom(t.Context(), k.Owner(), k.name, "", func() bool { return false })
	versions := k.Store.View().Tenant(k.Tenant).NamedKey(k.name).Versions
	if fault.Of(err) != fault.Conflict || versions != 1 {
		t.Errorf("got %v and %d versions, want a conflict and one version", err, versions)
	}
}

func TestRotationRejectsAVersionThatJustLostItsCertification(t *testing.T) {
	t.Parallel()
	k := newGeneratedKey(t)
	k.step("rotate")
	k.step("delete:1")

	canceled := false
	cancelAfterLastCheck := func() bool {
		if canceled { // the rotation is retried after a conflict
			return false
		}

		k.step("cancel:1")
		canceled = true
		return true
	}
	_, err := k.Engine.NamedKeys.RotateFrom(t.Context(), k.Owner(), k.name, "", cancelAfterLastCheck)
	if fault.Of(err) != fault.Conflict {
		t.Errorf("got %v, want a conflict", err)
	}
}
