package iam

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"cryptoserve/engine/access/limit"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

var (
	// ErrNotCreator refuses who may do something to their own applications alone.
	ErrNotCreator = fault.New(fault.Forbidden, "engine.application",
		"the user may do this only to applications that they created")

	errNoApplication = fault.New(fault.NotFound, "engine.application", "there is no such application")
)

// Applications lists the applications of the caller's tenant in order of id.
func (p *Manager) Applications(_ context.Context, c *usecase.Call, part usecase.Range) (usecase.List[*directory.Application], error) {
	return usecase.ListRecords(p.base, c, rbac.ListApplications, func(_ usecase.View, tenant usecase.TenantView) usecase.List[*directory.Application] {
		return usecase.ListOf(tenant.ApplicationsIn(usecase.Range{After: part.After}), func(a *directory.Application) string {
			return usecase.IDCursor(a.ID, a.Name, part.Prefix)
		})
	})
}

// ReadApplication returns one application of the caller's tenant.
func (p *Manager) ReadApplication(_ context.Context, c *usecase.Call, id string) (*directory.Application, error) {
	r := c.Begin(rbac.ReadApplication)
	app, err := p.readApplication(c, &r, rbac.ReadApplication, id)
	if err := p.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	return app, nil
}

func (p *Manager) readApplication(c *usecase.Call, r *audit.Record, action rbac.Action, id string) (*directory.Application, error) {
	r.Resource = id
	if _, err := p.base.AuthorizeUser(c, action); err != nil {
		return nil, err
	}
	app := p.store.View().Tenant(c.Subject.Tenant).Application(id)
	if app == nil {
		return nil, errNoApplication
	}
	return app, nil
}

// applicationFor returns an application of the subject's tenant on which the user may do the action; nil is the appliance.
func (p *Manager) applicationFor(
	s *rbac.Subject, user *directory.User, action rbac.Action, id string,
) (*directory.Application, error) {
	app := p.store.View().Tenant(s.Tenant).Application(id)
	switch {
	case app == nil:
		return nil, errNoApplication
	case user != nil && rbac.OnlyOwnApplications(user.Roles, action) && app.CreatedBy != user.ID:
		return nil, ErrNotCreator
	}
	return app, nil
}

// ApplicationSpec describes a new application.
type ApplicationSpec struct {
	Name        string
	Team        string
	Environment string
	Description string
	Grants      []directory.Grant
	Key         ApplicationKey
}

func (s *ApplicationSpec) check() error {
	if s.Name == "" {
		return fault.BadField("name", "is empty")
	}
	if directory.LooksLikeID(s.Name) {
		return usecase.ErrNameIsID
	}
	return errors.Join(
		usecase.CheckText("name", s.Name, directory.ApplicationNameMax), usecase.CheckText("team", s.Team, directory.TeamMax),
		usecase.CheckText("environment", s.Environment, directory.EnvironmentMax), usecase.CheckText("description", s.Description, ApplicationDescriptionMax),
		s.Key.check(),
	)
}

// ApplicationDescriptionMax is the longest description of an application, in characters.
const ApplicationDescriptionMax = 1024

var nonSlugChars = regexp.MustCompile(`[^a-z0-9]+`)

// newApplication returns the record of a new application, without its key.
func (p *Manager) newApplication(tenant string, user *directory.User, spec *ApplicationSpec) *directory.Application {
	slug := strings.Trim(nonSlugChars.ReplaceAllString(strings.ToLower(spec.Name), "-"), "-")
	app := &directory.Application{
		ID: "app_" + strings.Trim(slug[:min(len(slug), 20)], "-") + "_" + usecase.RandomID(), Tenant: tenant, Name: norm.NFC.String(spec.Name), Team: spec.Team,
		Environment: spec.Environment, Description: spec.Description, Status: directory.Enabled, Grants: spec.Grants,
		CreatedAt: p.now().UnixMilli(),
	}
	if user != nil {
		app.CreatedBy = user.ID
	}
	return app
}

// setKey sets the key that an application authenticates with: its own, or a new Ed25519 key that is sealed and kept here.
func (p *Manager) setKey(ctx context.Context, app *directory.Application, own ApplicationKey) error {
	app.KeyID, app.PublicKey, app.SealedKey, app.Certificate = "appkey_"+usecase.RandomID(), own.PublicKey, nil, own.Certificate
	if own.selfManaged() {
		return nil
	}
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return fault.Wrap(fault.Internal, "engine.application", "", err)
	}
	defer clear(private)
	seed := private.Seed()
	defer clear(seed)
	app.PublicKey = public
	app.SealedKey, err = derive.Seal(ctx, p.hsm, KeyOwner(app), seed)
	return err
}

// CreateApplication creates an application in the caller's tenant, with its own key or a new one that is kept here.
func (p *Manager) CreateApplication(ctx context.Context, c *usecase.Call, spec ApplicationSpec) (*directory.Application, error) {
	r := c.Begin(rbac.CreateApplication)
	var app *directory.Application
	err := p.base.ChangeAs(ctx, c, &r, rbac.CreateApplication, func(user *directory.User) (command.Command, error) {
		if err := spec.check(); err != nil {
			return nil, err
		}
		if err := p.checkGrants(c.Subject, user, spec.Grants, nil); err != nil {
			return nil, err
		}
		if err := p.checkProofs(c, user, &spec.Key, spec.Name); err != nil {
			return nil, err
		}
		app = p.newApplication(c.Subject.Tenant, user, &spec)
		r.Resource = app.ID
		if err := p.setKey(ctx, app, spec.Key); err != nil {
			return nil, err
		}
		return command.CreateApplication{Application: *app}, nil
	})
	if err != nil {
		return nil, err
	}
	return app, nil
}

// checkGrants checks that a user may replace the grants before by others. Grants that the application has may stay or
// shrink. A nil user is the appliance, which creates applications on the first run.
func (p *Manager) checkGrants(s *rbac.Subject, user *directory.User, grants, before []directory.Grant) error {
	if user == nil {
		return nil
	}
	tenant := p.store.View().Tenant(s.Tenant)
	for i, g := range grants {
		place := fmt.Sprintf("grants[%d]", i)
		switch {
		case !directory.ValidContextName(g.Context):
			return fault.BadField(place+".context", "is not the name of a context")
		case !g.Encrypt && !g.Decrypt:
			return fault.BadField(place, "grants nothing")
		case g.Compromised && !g.Decrypt:
			return fault.BadField(place+".compromised", "needs decrypt")
		case g.Budget != nil && g.Budget.Validate() != nil:
			return fault.BadField(place+".budget", g.Budget.Validate().Error())
		}
		old := directory.Grant{}
		if j := slices.IndexFunc(before, func(b directory.Grant) bool { return b.Context == g.Context }); j >= 0 {
			old = before[j]
		}
		if err := checkGrantChange(user, tenant.Context(g.Context), old, g); err != nil {
			return err
		}
	}
	// Removing a grant is checked too: it could be granted again without its budget.
	for _, b := range before {
		kept := slices.ContainsFunc(grants, func(g directory.Grant) bool { return g.Context == b.Context })
		if b.Budget != nil && !kept && !rbac.MayExempt(user.Roles) {
			return fault.New(fault.Forbidden, "engine.application", "only administrators take away grants with a budget: context "+b.Context)
		}
	}
	return nil
}

// checkGrantChange checks that a user may replace one grant in a context by another; an empty one is none.
func checkGrantChange(user *directory.User, context *directory.Context, old, next directory.Grant) error {
	wider := next.Encrypt && !old.Encrypt || next.Decrypt && !old.Decrypt
	sameBudget := (old.Budget == nil) == (next.Budget == nil) && (old.Budget == nil || *old.Budget == *next.Budget)
	switch {
	case context == nil:
		return fault.New(fault.NotFound, "engine.application", "there is no context "+next.Context)
	case wider && !rbac.MayGrant(user.Roles, context):
		return notGrantableError(next.Context)
	case (next.Compromised && !old.Compromised || !sameBudget) && !rbac.MayExempt(user.Roles):
		return fault.New(fault.Forbidden, "engine.application",
			"only administrators grant use of compromised keys, and budgets: context "+next.Context)
	}
	return nil
}

func notGrantableError(context string) error {
	return fault.New(fault.Forbidden, "engine.application",
		"the context "+context+" is not one that the user may grant: ask an administrator")
}

// ApplicationChange holds the new description and grants of an application. If Before is not nil, the change is refused unless
// it equals the current grants.
type ApplicationChange struct {
	Team        string
	Description string
	Grants      []directory.Grant
	Before      []directory.Grant
}

// ChangeApplication replaces the description and grants of an application.
func (p *Manager) ChangeApplication(ctx context.Context, c *usecase.Call, id string, change ApplicationChange) (*directory.Application, error) {
	r := c.Begin(rbac.ChangeApplication)
	r.Resource = id
	var next directory.Application
	err := p.base.ChangeAs(ctx, c, &r, rbac.ChangeApplication, func(user *directory.User) (command.Command, error) {
		app, err := p.applicationFor(c.Subject, user, rbac.ChangeApplication, id)
		if err != nil {
			return nil, err
		}
		if err := errors.Join(
			usecase.CheckNewText("team", change.Team, app.Team, directory.TeamMax),
			usecase.CheckNewText("description", change.Description, app.Description, ApplicationDescriptionMax),
		); err != nil {
			return nil, err
		}
		if err := p.checkGrants(c.Subject, user, change.Grants, app.Grants); err != nil {
			return nil, err
		}
		if change.Before == nil {
			change.Before = app.Grants
		}
		next = *app
		next.Team, next.Description, next.Grants = change.Team, change.Description, change.Grants
		return command.ChangeApplication{
			Tenant: app.Tenant, Application: app.ID, Team: next.Team, Description: next.Description, Grants: next.Grants,
			Before: change.Before,
		}, nil
	})
	if err != nil {
		return nil, err
	}
	return &next, nil
}

// SetApplicationStatus disables an application, so that its tokens and certificate give no right, or enables it.
func (p *Manager) SetApplicationStatus(ctx context.Context, c *usecase.Call, id string, status directory.Status) (*directory.Application, error) {
	action := rbac.DisableApplication
	if status == directory.Enabled {
		action = rbac.EnableApplication
	}
	r := c.Begin(action)
	r.Resource = id
	var next directory.Application
	err := p.base.ChangeAs(ctx, c, &r, action, func(user *directory.User) (command.Command, error) {
		app, err := p.applicationFor(c.Subject, user, action, id)
		if err != nil {
			return nil, err
		}
		next = *app
		next.Status = status
		return command.SetApplicationStatus{Tenant: app.Tenant, Application: app.ID, Status: status}, nil
	})
	if err != nil {
		return nil, err
	}
	return &next, nil
}

// DeleteApplication deletes an application and its tokens. Data that it has encrypted stays readable for others.
func (p *Manager) DeleteApplication(ctx context.Context, c *usecase.Call, id string) error {
	r := c.Begin(rbac.DeleteApplication)
	r.Resource = id
	return p.base.ChangeAs(ctx, c, &r, rbac.DeleteApplication, func(user *directory.User) (command.Command, error) {
		app, err := p.applicationFor(c.Subject, user, rbac.DeleteApplication, id)
		if err != nil {
			return nil, err
		}
		return command.DeleteApplication{Tenant: app.Tenant, Application: app.ID}, nil
	})
}

// How often a user may register applications, and how many users the limit remembers.
var registrationRate = limit.Rate{PerSecond: 10.0 / 60, Burst: 10}

const maxRegistrationKeys = 10_000
