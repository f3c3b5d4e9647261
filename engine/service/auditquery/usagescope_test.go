package auditquery_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/auditquery"
	"cryptoserve/engine/service/encryption"
)

// usageFixture has two developers' applications in one context. They encrypted once and three times.
type usageFixture struct {
	*testbed.Fixture

	developer    *rbac.Subject
	mine, theirs string
}

func newUsageFixture(t *testing.T, options ...testbed.Option) usageFixture {
	w := usageFixture{Fixture: testbed.New(t, append([]testbed.Option{testbed.SearchOwnLog}, options...)...)}
	w.SelfService("open")
	use := func(creator *rbac.Subject, name string, times int) string {
		spec := applications.ApplicationSpec{Name: name, Grants: testbed.FullGrants("open")}
		app, err := w.Engine.Applications.CreateApplication(t.Context(), testbed.CallOf(creator), spec)
		w.Check(err)

		for range times {
			request := &encryption.EncryptRequest{Context: "open"}
			w.Check(testbed.ErrorOf(w.Engine.Encryption.Encrypt(t.Context(), w.ApplicationCall(app), request)))
		}
		return app.ID
	}

	w.developer = w.NewUserSubject(w.Tenant, "developer", entity.Developer)
	w.mine = use(w.developer, "mine", 1)
	w.theirs = use(w.NewUserSubject(w.Tenant, "other", entity.Developer), "theirs", 3)
	return w
}

func (w usageFixture) usage(user *rbac.Subject, request auditquery.UsageRequest) (*auditquery.UsageResult, error) {
	return w.Engine.Audit.AuditUsage(w.T.Context(), testbed.CallOf(user), &request)
}

func TestUsageIsLimitedByRole(t *testing.T) {
	t.Parallel()
	w := newUsageFixture(t)
	w.SetSettings(func(s *entity.Settings) { s.OperatorAuditScope = entity.ApplianceScope })
	all := map[string]uint64{w.mine: 1, w.theirs: 3}
	users := map[string]struct {
		subject *rbac.Subject
		want    map[string]uint64
	}{
		"viewer":               {w.NewUserSubject(w.Tenant, "a", entity.Viewer), all},
		"developer and viewer": {w.NewUserSubject(w.Tenant, "b", entity.Developer, entity.Viewer), all},
		"developer":            {w.developer, map[string]uint64{w.mine: 1}},
		"without applications": {w.NewUserSubject(w.Tenant, "c", entity.Developer), nil},
		"restricted operator":  {w.NewUserSubject(w.Tenant, "d", entity.Developer, entity.Operator), nil},
	}
	keyID := w.Store.View().Tenant(w.Tenant).ContextVersions("open")[0].ID
	filters := []auditquery.UseFilter{
		{}, {Days: 1}, {Object: "context:open"}, {KeyID: keyID}, {GroupBy: []string{"day", "resource", "key_id"}},
	}

	for name, user := range users {
		for i, filter := range filters {
			found, err := w.usage(user.subject, auditquery.UsageRequest{UseFilter: filter, Limit: max(len(user.want), 1)})
			w.Check(err)

			got := map[string]uint64{}
			var inRows, inDays uint64
			for _, row := range found.Rows {
				got[row.Subject] += row.Calls + row.Successes
				inRows += row.Successes
			}
			for _, uses := range found.Days {
				inDays += uses
			}

			if !maps.Equal(got, user.want) || inDays != inRows || found.Next != "" {
				t.Errorf("%s, filter %d: got %v, %d uses by day and cursor %q, want only %v", name, i, got, inDays, found.Next, user.want)
			}
			if limited := len(user.want) < len(all); found.OwnApplications != limited {
				t.Errorf("%s, filter %d: OwnApplications is not %t", name, i, limited)
			}
		}
	}
}

func TestUsageGivesNoFurtherAccess(t *testing.T) {
	t.Parallel()
	w := newUsageFixture(t)
	viewer := w.NewUserSubject(w.Tenant, "viewer", entity.Viewer)
	ofSubjects := func(ids ...string) error {
		return testbed.ErrorOf(w.usage(w.developer, auditquery.UsageRequest{Subjects: ids}))
	}
	search := func(user *rbac.Subject) error {
		return testbed.ErrorOf(w.Engine.Audit.SearchAudit(t.Context(), testbed.CallOf(user), &auditquery.SearchRequest{}))
	}

	w.Check(ofSubjects(w.mine))
	for name, err := range map[string]error{
		"another's application": ofSubjects(w.mine, w.theirs),
		"an unknown subject":    ofSubjects("app_unknown"),
		"an empty subject":      ofSubjects(""),
		"all tenants":           testbed.ErrorOf(w.usage(viewer, auditquery.UsageRequest{Tenants: true})),
		"a developer's search":  search(w.developer),
		"a viewer's search":     search(viewer),
	} {
		if !errors.Is(err, fault.Forbidden) {
			t.Errorf("%s: got %v, want Forbidden", name, err)
		}
	}
}

func TestUsageNamesUsersOnlyToReadersOfTheAuditLog(t *testing.T) {
	t.Parallel()
	w := newUsageFixture(t)
	denied := testbed.ErrorOf(w.Engine.Encryption.Encrypt(t.Context(), testbed.CallOf(w.developer), &encryption.EncryptRequest{Context: "open"}))
	if denied == nil {
		t.Fatal("a user encrypted")
	}

	for role, want := range map[entity.Role]string{entity.Viewer: "", entity.Auditor: "developer"} {
		found, err := w.usage(w.NewUserSubject(w.Tenant, string(role), role), auditquery.UsageRequest{})
		w.Check(err)

		i := slices.IndexFunc(found.Rows, func(row auditquery.UsageRow) bool { return row.Subject == w.developer.ID })
		if i < 0 || found.Rows[i].Name != want {
			t.Errorf("%s: got %+v, want a row of the user with the name %q", role, found.Rows, want)
		}
	}
}

func TestUsageIsWithheldAfterADemotionDuringTheQuery(t *testing.T) {
	t.Parallel()
	var demote func()
	w := newUsageFixture(t, func(c *engine.Config) {
		ask := c.Audit.Usage
		c.Audit.Usage = func(ctx context.Context, q *audit.UsageQuery) []auditquery.NodeUsage {
			demote()
			return ask(ctx, q)
		}
	})
	viewer := w.NewUserSubject(w.Tenant, "viewer", entity.Viewer)
	demote = func() {
		w.Check(testbed.ErrorOf(w.Store.Propose(t.Context(), testbed.SetRoles(testbed.CallOf(viewer), entity.Developer))))
	}

	if found, err := w.usage(viewer, auditquery.UsageRequest{}); err == nil {
		t.Errorf("got %+v, want an error", found)
	}
}
