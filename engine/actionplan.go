package engine

import (
	"context"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/access/impact"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/auditquery"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

// PlanAct says what an act of package impact would do to its target, and does nothing. Only who may do the act is told.
func (e *Engine) PlanAct(ctx context.Context, c *usecase.Call, name, target string) (*impact.Plan, error) {
	r := c.Begin(rbac.PlanAction)
	r.Resource = target
	_, err := e.base.AuthorizeUser(c, rbac.PlanAction)
	var p *impact.Plan
	if err == nil {
		if act := impact.Find(name); act != nil {
			r.Cause = name
			p, err = e.computePlan(ctx, c, rbac.PlanAction, act, target, true)
		} else {
			err = fault.BadField("act", "is not one of the acts that have a plan")
		}
	}
	if err := e.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	return p, nil
}

// CheckPlan refuses an act with impact.Changed when its plan is not the one that the caller has seen, by its digest. The use case decides
// about everything else.
func (e *Engine) CheckPlan(ctx context.Context, c *usecase.Call, action rbac.Action, seen string) error {
	act, target, err := impact.ParseDigest(seen)
	if err != nil {
		return err
	}
	if act.Action != action {
		return fault.New(fault.Malformed, "engine.danger", "this is the plan of another act: "+act.Name)
	}
	p, err := e.computePlan(ctx, c, action, act, target, false)
	if err == nil && p.Digest() != seen {
		err = &impact.PlanChangedError{Plan: p}
	}
	return err
}

// authorizePlan returns the user if they may do an action and an act to its target. Developers may do some acts to
// their own applications alone.
func (e *Engine) authorizePlan(
	c *usecase.Call, action rbac.Action, act *impact.Operation, target string,
) (*directory.User, error) {
	user, err := e.base.ReauthorizeUser(c, action)
	if err != nil {
		return nil, err
	}
	if user == nil || !rbac.UserMay(user.Roles, act.Action) {
		return nil, usecase.ErrForbidden
	}
	if rbac.OnlyOwnApplications(user.Roles, act.Action) {
		id, _, _ := strings.Cut(target, "/") // a context of the application may follow
		if app := e.store.View().Tenant(user.Tenant).Application(id); app != nil && app.CreatedBy != user.ID {
			return nil, iam.ErrNotCreator
		}
	}
	return user, nil
}

// computePlan counts what an act does, for who may do it. Callers are looked for only where people read about them: it
// takes a search.
func (e *Engine) computePlan(
	ctx context.Context, c *usecase.Call, action rbac.Action, act *impact.Operation, target string, callers bool,
) (*impact.Plan, error) {
	user, err := e.authorizePlan(c, action, act, target)
	if err != nil {
		return nil, err
	}
	view := e.store.View()
	tenant := view.Tenant(c.Subject.Tenant)
	f := &impact.Facts{
		Now: e.now(), Tenant: tenant, Cluster: view, Node: e.NodeID(),
		NeedsSecondOperator: e.NeedsSecondApprover(user),
		FindTenant: func(ref string) impact.Tenant {
			if t := usecase.FindTenant(view, ref); t != nil {
				return view.Tenant(t.ID)
			}
			return nil
		},
		Nodes: func() []directory.NodeStatus { return e.NodeStates(ctx) }, Unflushed: e.counters.unflushed,
	}
	if callers {
		f.Callers = func(keyID string) []impact.Caller { return e.recentCallers(ctx, user, tenant, keyID) }
	}
	p, err := act.Plan(f, target)
	if err == nil { // other nodes and the logs may have taken longer than a lease
		_, err = e.authorizePlan(c, action, act, target)
	}
	if err != nil {
		return nil, err
	}
	return p, nil
}

const (
	// callerSearchTimeout bounds the search for who used a key: people wait for the page.
	callerSearchTimeout = time.Second
	// callerSearchLimit is how many calls are looked at, the newest first.
	callerSearchLimit  = auditquery.MaxLimit
	callerSearchWindow = 30 * 24 * time.Hour
)

// recentCallers returns the applications whose calls with a key version the audit logs have, the newest first. What a
// busy or long log does not tell in time is left out.
func (e *Engine) recentCallers(
	ctx context.Context, user *directory.User, tenant usecase.TenantView, keyID string,
) []impact.Caller {
	ctx, cancel := context.WithTimeout(ctx, callerSearchTimeout)
	defer cancel()
	records := e.RecentRecords(ctx, user.ID, &audit.Query{
		Tenant: user.Tenant, KeyID: keyID, Result: audit.Success.String(), From: e.now().Add(-callerSearchWindow),
		Limit: callerSearchLimit,
	})
	var list []impact.Caller
	for i := range records {
		r := &records[i]
		app := tenant.Application(r.Subject)
		if app == nil {
			continue
		}
		at := slices.IndexFunc(list, func(c impact.Caller) bool { return c.Name == app.Name })
		if at < 0 {
			last, _ := time.Parse(time.RFC3339Nano, r.Time) // the log wrote it
			at, list = len(list), append(list,
				impact.Caller{Name: app.Name, Last: last, More: len(records) == callerSearchLimit})
		}
		list[at].Calls++
	}
	return list
}
