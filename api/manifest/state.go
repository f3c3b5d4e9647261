package manifest

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// state is a tenant's current state, as the API returns it.
type state struct {
	contexts     map[string]wire.Context
	keys         map[string]wire.Key
	policies     map[string]wire.Policy
	issuers      map[string]wire.Issuer
	secretStores map[string]wire.SecretStore
	applications map[string][]wire.Application // by name
	bindings     map[string][]wire.Binding     // by application ID
	settings     wire.Settings
	deleted      []string // see entity.DeletedName
}

// readState reads a tenant's state. Bindings cost one request per application, so they are read only on demand.
func readState(ctx context.Context, c *client.Client, withBindings bool) (*state, error) {
	s := &state{bindings: map[string][]wire.Binding{}}
	var err error
	if s.contexts, err = readAll(ctx, c.AllContexts, func(v wire.Context) string { return v.Name }); err != nil {
		return nil, fmt.Errorf("list contexts: %w", err)
	}
	if s.keys, err = readAll(ctx, c.AllKeys, func(v wire.Key) string { return v.Name }); err != nil {
		return nil, fmt.Errorf("list keys: %w", err)
	}
	if s.policies, err = readAll(ctx, c.AllPolicies, func(v wire.Policy) string { return v.Name }); err != nil {
		return nil, fmt.Errorf("list policies: %w", err)
	}
	if s.issuers, err = readAll(ctx, c.AllIssuers, func(v wire.Issuer) string { return v.Name }); err != nil {
		return nil, fmt.Errorf("list issuers: %w", err)
	}
	if s.secretStores, err = readAll(ctx, c.AllSecretStores, func(v wire.SecretStore) string { return v.Name }); err != nil {
		return nil, fmt.Errorf("list secret stores: %w", err)
	}
	ids, err := s.readApplications(ctx, c)
	if err != nil {
		return nil, err
	}
	if s.settings, err = read(ctx, c.Settings); err != nil {
		return nil, fmt.Errorf("read the settings: %w", err)
	}
	s.deleted = s.settings.DeletedNames
	s.settings.DeletedNames = nil
	if withBindings && len(s.issuers) > 0 {
		if err := s.readBindings(ctx, c, ids); err != nil {
			return nil, fmt.Errorf("list bindings: %w", err)
		}

		// A binding that was revoked since the first read must not be missing from its application's mark.
		if _, err := s.readApplications(ctx, c); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// readApplications sets s.applications, and returns their IDs in order.
func (s *state) readApplications(ctx context.Context, c *client.Client) ([]string, error) {
	byID, err := readAll(ctx, c.AllApplications, func(v wire.Application) string { return v.ID })
	if err != nil {
		return nil, fmt.Errorf("list applications: %w", err)
	}

	ids := slices.Sorted(maps.Keys(byID))
	s.applications = map[string][]wire.Application{}
	for _, id := range ids {
		app := byID[id]
		s.applications[app.Name] = append(s.applications[app.Name], app)
	}
	return ids, nil
}

// concurrentReads is the number of requests for bindings that are in flight at a time.
const concurrentReads = 8

func (s *state) readBindings(ctx context.Context, c *client.Client, ids []string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	lists := make([][]wire.Binding, len(ids))
	var readers sync.WaitGroup
	for first := range concurrentReads {
		readers.Go(func() {
			for i := first; i < len(ids) && ctx.Err() == nil; i += concurrentReads {
				err := throttled(ctx, func() (err error) {
					lists[i], err = c.Bindings(ctx, ids[i])
					return err
				})
				if err != nil {
					cancel(err)
				}
			}
		})
	}
	readers.Wait()
	for i, id := range ids {
		s.bindings[id] = lists[i]
	}
	return context.Cause(ctx)
}

// readAll reads every page of a list.
func readAll[T any](
	ctx context.Context, all func(context.Context, *client.Page) iter.Seq2[T, error], key func(T) string,
) (map[string]T, error) {
	items := map[string]T{}
	var page client.Page // a repeated attempt resumes at the page that failed
	return items, throttled(ctx, func() error {
		for item, err := range all(ctx, &page) {
			if err != nil {
				return err
			}
			items[key(item)] = item
		}
		return nil
	})
}

// read sends a request without arguments.
func read[T any](ctx context.Context, request func(context.Context) (T, error)) (result T, err error) {
	err = throttled(ctx, func() (err error) {
		result, err = request(ctx)
		return err
	})
	return result, err
}

// throttledAttempts limits how often a request is sent while the tenant's rate limit rejects it.
const throttledAttempts = 60

// throttled repeats a request that a rate limit rejected, which means that it had no effect. The client's own retries
// are too few for a run that sends hundreds of requests under a low limit.
func throttled(ctx context.Context, request func() error) error {
	for attempt := 1; ; attempt++ {
		err := request()
		if attempt == throttledAttempts || !hasStatus(err, http.StatusTooManyRequests) {
			return err
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func hasStatus(err error, status int) bool {
	rejected, ok := errors.AsType[*client.Error](err)
	return ok && rejected.Status == status
}

// Export returns the tenant's state as a manifest in which every list is sorted and every field is set, except for an
// active status. The warnings name the objects that a manifest cannot describe.
func Export(ctx context.Context, c *client.Client) (m *Manifest, warnings []string, err error) {
	s, err := readState(ctx, c, true)
	if err != nil {
		return nil, nil, err
	}
	transitKeys := s.takeTransitKeys()
	if stores, clients := s.dropKMIP(); stores > 0 {
		warnings = append(warnings, fmt.Sprintf("%d KMIP store(s) and %d application(s) with a grant for one were not "+
			"exported, because only 'cryptoserve kmip enroll' creates them", stores, clients))
	}
	m = &Manifest{
		Version: Version, Contexts: exportAll(s.contexts, contextOf), Keys: exportAll(s.keys, keyOf),
		Policies: exportAll(s.policies, policyOf), Issuers: []Issuer{}, Applications: []Application{},
		SecretStores: exportAll(s.secretStores, secretStoreOf), Settings: settingsOf(s.settings), TransitKeys: transitKeys,
	}
	for _, name := range slices.Sorted(maps.Keys(s.issuers)) {
		issuer, err := issuerOf(s.issuers[name])
		if err != nil {
			return nil, nil, err
		}
		m.Issuers = append(m.Issuers, issuer)
	}
	for _, name := range slices.Sorted(maps.Keys(s.applications)) {
		for _, app := range sortedBy(s.applications[name], func(a wire.Application) string { return a.Environment }) {
			if len(s.findApplications(name, &app.Environment)) > 1 {
				warnings = append(warnings, fmt.Sprintf("application %s was not exported, because another application "+
					"has the name %q in the same environment; delete all but one with 'cryptoserve app delete ID'",
					app.ID, name))
				continue
			}
			exported := s.applicationOf(app)
			exported.ClientKeys = nil
			m.Applications = append(m.Applications, exported)
		}
	}
	m.omitActiveStatus()
	m.DeletedContexts, m.Deferrable = m.undeclaredContexts(), m.neededDeferrals()
	return m, warnings, nil
}

// omitActiveStatus removes each active status, so that the manifest enables nothing.
func (m *Manifest) omitActiveStatus() {
	omit := func(status *string) {
		if *status == active {
			*status = ""
		}
	}

	for i := range m.Contexts {
		omit(&m.Contexts[i].Status)
	}
	for i := range m.Keys {
		omit(&m.Keys[i].Status)
	}
	for i := range m.Applications {
		omit(&m.Applications[i].Status)
	}
}

func exportAll[W, T any](items map[string]W, convert func(W) T) []T {
	out := make([]T, 0, len(items))
	for _, name := range slices.Sorted(maps.Keys(items)) {
		out = append(out, convert(items[name]))
	}
	return out
}

// findApplications returns the applications with a name. A nil environment matches every environment.
func (s *state) findApplications(name string, environment *string) []wire.Application {
	return slices.DeleteFunc(slices.Clone(s.applications[name]), func(a wire.Application) bool {
		return environment != nil && a.Environment != *environment
	})
}

func contextOf(c wire.Context) Context {
	out := Context{
		Name: c.Name, Description: c.Description, Status: c.Status, Algorithm: c.Algorithm, Format: c.Format,
		Derivation: c.Derivation, RotationDays: c.RotationDays, RotateAfter: uint32(min(c.RotateAfter, math.MaxUint32)),
		SelfService: c.SelfService, Consistency: c.Consistency, ClientKeySeconds: c.ClientKeySeconds,
		AlgorithmPolicy: c.AlgorithmPolicy,
	}
	if c.Layers != nil {
		out.Layers = *c.Layers
	}
	return out.normalized()
}

func keyOf(k wire.Key) Key {
	out := Key{
		Name: k.Name, Description: k.Description, Status: k.Status, Context: k.Context, Algorithm: k.Algorithm,
		Purpose: k.Purpose, Protection: k.Protection, Origin: generated, RotationDays: k.RotationDays,
	}
	switch {
	case slices.ContainsFunc(k.Versions, func(v wire.KeyVersion) bool { return v.Adopted != nil }):
		out.Origin = adopted
	case len(k.Versions) > 0 && k.Versions[len(k.Versions)-1].Imported:
		out.Origin = imported
	}
	return out
}

func policyOf(p wire.Policy) Policy {
	return Policy{
		Name: p.Name, Description: p.Description, Enabled: p.Enabled, Expression: p.Expression, Message: p.Message,
		Enforcement: p.Enforcement, Contexts: sortedSet(p.Contexts), Operations: sortedSet(p.Operations),
	}
}

func issuerOf(i wire.Issuer) (Issuer, error) {
	set, err := keySetOf(i.Keys)
	if err != nil {
		return Issuer{}, fmt.Errorf("encode the keys of issuer %s: %w", i.Name, err)
	}
	return Issuer{Name: i.Name, Issuer: i.Issuer, Audience: i.Audience, Discovery: i.Discovery, JWKS: set}, nil
}

func (s *state) applicationOf(a wire.Application) Application {
	out := Application{
		Name: a.Name, Environment: a.Environment, Team: a.Team, Description: a.Description, Status: a.Status,
		Grants: a.Grants, PrefixGrants: a.PrefixGrants, SecretGrants: a.SecretGrants, SigningGrants: a.SigningGrants,
	}
	out.sortGrants()
	out.Grants = withoutFullCoverage(out.Grants)
	for _, b := range s.bindings[a.ID] {
		out.Bindings = append(out.Bindings, bindingOf(b))
	}
	out.Bindings = sortedBy(out.Bindings, func(b Binding) string { return encode(b) })
	for _, k := range a.ClientKeys {
		public := base64.StdEncoding.EncodeToString(k.PublicKey)
		out.ClientKeys = append(out.ClientKeys, wire.NewClientKey{Name: k.Name, PublicKey: public})
	}
	return out
}

func bindingOf(b wire.Binding) Binding {
	return Binding{
		Issuer: b.Issuer, Subject: b.Subject, Claims: b.Claims, RoleRequired: b.RequiredRole != "",
		TTLSeconds: b.TTLSeconds, MaxTTLSeconds: b.MaxTTLSeconds, Periodic: b.Periodic,
	}.normalized()
}

func settingsOf(s wire.Settings) Settings {
	out := Settings{
		AddressRate: s.AddressRate, SubjectRate: s.SubjectRate, ContextRate: s.ContextRate, Approvals: s.Approvals,
		DestroyWaitDays: s.DestroyWaitDays, PasskeyRoles: s.PasskeyRoles, ResidentKeyLimit: s.ResidentKeyLimit,
		OperatorAuditScope: s.OperatorAuditScope, ForbidTransitFormat: s.ForbidTransitFormat != nil && *s.ForbidTransitFormat,
	}
	if s.DecryptBudget != nil {
		out.DecryptBudget = *s.DecryptBudget
	}
	return out.normalized()
}
