package server

import (
	"context"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/impact"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/usecase"
)

const secretStoresPath = "/api/v1/secret-stores" // #nosec G101 -- a URL path

// secretRoutes returns the routes for secret stores and secret metadata. Only package vault serves values.
func secretRoutes(l Limits) []route {
	const store = secretStoresPath + "/:store"
	post := func(path string, action rbac.Action, handle handler) route {
		return writeRoute(l, http.MethodPost, path, action, handle)
	}
	imports := post(store+"/import", rbac.ImportSecret, withBody((*Server).importSecret))
	imports.bodyBytes = l.ImportBodyBytes
	return []route{
		listRoute(l, secretStoresPath, rbac.ListSecretStores, (*Server).listSecretStores),
		post(secretStoresPath, rbac.CreateSecretStore, withBody((*Server).createSecretStore)),
		getRoute(l, store, rbac.ListSecretStores, (*Server).getSecretStore),
		deleteRoute(l, store, rbac.DeleteSecretStore, (*Server).deleteSecretStore),
		listRoute(l, store+"/secrets", rbac.ListSecrets, (*Server).listSecrets),
		listRoute(l, store+"/metadata", rbac.ReadSecretMetadata, (*Server).getSecretMetadata),
		post(store+"/metadata", rbac.SetSecretMetadata, withBody((*Server).changeSecretMetadata)),
		post(store+"/delete", rbac.DeleteSecret, withBody((*Server).deleteSecretVersions)),
		post(store+"/undelete", rbac.UndeleteSecret, withBody((*Server).undeleteSecretVersions)),
		post(store+"/destroy", rbac.DestroySecret, withBody((*Server).destroySecret)),
		post(store+"/cancel-destroy", rbac.CancelSecretDestruction, withBody((*Server).cancelSecretDestruction)),
		imports,
	}
}

func (s *Server) listSecretStores(x *exchange) error {
	return respondList(x, "stores", s.config.Engine.Secrets.ListSecretStores, wireSecretStore)
}

func (s *Server) createSecretStore(x *exchange, in *wire.CreateSecretStoreRequest) error {
	create, want := s.config.Engine.Secrets.CreateSecretStore, entity.SecretStore{Name: in.Name}
	switch {
	case in.KVVersion == nil || *in.KVVersion == 2:
	case *in.KVVersion == 1:
		create, want.Unversioned = s.config.Engine.Secrets.CreateUnversionedStore, true
	default:
		return codec.InvalidField("kv_version", "must be 1 or 2")
	}

	// A KV version 2 store such as "team" may exist beside the mount "team/transit".
	mayOverlap := !want.Unversioned && !strings.Contains(want.Name, "/")
	hides := func(mount string) bool {
		if mayOverlap {
			return mount == want.Name
		}
		return mount == want.Name || entity.MountsOverlap(mount, want.Name)
	}
	if v := s.vault.Load(); v != nil && slices.ContainsFunc(v.TransitMounts, hides) {
		return codec.InvalidField("name", "is reserved for a transit mount, which would hide the store; choose another name")
	}
	store, err := create(x.r.Context(), &x.call, in.Name)
	if err != nil {
		return err
	}
	x.setCreated(secretStoresPath + "/" + url.PathEscape(store.Record.Name))
	return x.respond(wireSecretStore(store))
}

func (s *Server) getSecretStore(x *exchange) error {
	return respondAs(x, wireSecretStore)(s.config.Engine.Secrets.SecretStore(x.r.Context(), &x.call, x.params.ByName("store")))
}

func (s *Server) deleteSecretStore(x *exchange) error {
	return x.respondEmpty(s.config.Engine.Secrets.DeleteSecretStore(x.r.Context(), &x.call, x.params.ByName("store")))
}

func (s *Server) listSecrets(x *exchange) error {
	p, err := x.parsePage("prefix")
	if err != nil {
		return err
	}
	split := strings.LastIndexByte(p.Prefix, '/') + 1
	dir := p.Prefix[:split]
	p.Prefix = p.Prefix[split:]
	list := func(ctx context.Context, c *usecase.Call, r usecase.Range) (usecase.List[secrets.Entry], error) {
		if p.query.Get("contains") != "" {
			return s.config.Engine.Secrets.ListSecretTree(ctx, c, x.params.ByName("store"), dir, r)
		}
		return s.config.Engine.Secrets.ListSecrets(ctx, c, x.params.ByName("store"), dir, r)
	}
	return respondPage(x, &p, "secrets", list, func(e secrets.Entry) wire.SecretEntry {
		entry := wire.SecretEntry{
			Path: dir + e.Name, CurrentVersion: e.Current, UpdatedAt: formatOptionalTime(e.UpdatedAt), Removed: e.Removed,
			Imported: e.Copy.Imported, Source: e.Copy.Source.Mount, SourceName: e.Copy.Source.Name,
			WrittenHere: e.Copy.WrittenHere, Deleted: e.Copy.Unreadable,
		}
		if e.CurrentVersion != nil {
			entry.CurrentState = secretVersionState(*e.CurrentVersion)
		}
		return entry
	})
}

func secretVersionState(v secrets.Version) string {
	switch {
	case v.DestroyAt != 0:
		return "pending-destruction"
	case v.Destroyed:
		return "destroyed"
	case v.DeletedAt != 0:
		return "deleted"
	default:
		return "active"
	}
}

// secretRef returns the secret with the given path in the store that the URL names.
func (x *exchange) secretRef(path string) secrets.Ref {
	return secrets.Ref{Store: x.params.ByName("store"), Path: path}
}

func (s *Server) getSecretMetadata(x *exchange) error {
	var path string
	if err := parseQuery(x.r.URL.RawQuery, &queryParams{texts: map[string]*string{"path": &path}}); err != nil {
		return err
	}
	return respondLarge(x, wireSecretMetadata)(s.config.Engine.Secrets.SecretMetadata(x.r.Context(), &x.call, x.secretRef(path)))
}

func (s *Server) changeSecretMetadata(x *exchange, in *wire.ChangeSecretMetadataRequest) error {
	change := secrets.MetadataChange{
		Labels: map[string]string{}, Merge: true, Remove: in.RemoveLabels, RequireCAS: in.RequireCAS,
	}
	if change.Retention.MaxVersions = in.MaxVersions; in.MaxVersions != nil && *in.MaxVersions > math.MaxInt32 {
		return codec.InvalidField("max_versions", "must be at most 2147483647")
	}
	for _, label := range in.Labels {
		change.Labels[label.Name] = label.Value
	}
	return x.respondEmpty(s.config.Engine.Secrets.SetSecretMetadata(x.r.Context(), &x.call, x.secretRef(in.Path), change))
}

// checkSecretPlan rejects a plan for another secret or other versions. checkPlan compares only the URL with the plan.
func (x *exchange) checkSecretPlan(path string, versions []uint32, all bool) error {
	_, target, err := impact.ParseDigest(x.r.Header.Get(wire.PlanHeader))
	if err == nil && target != wire.SecretTarget(x.params.ByName("store"), path, versions, all) {
		return errPlanTarget
	}
	return nil
}

func (s *Server) deleteSecretVersions(x *exchange, in *wire.SecretVersionsRequest) error {
	if err := x.checkSecretPlan(in.Path, in.Versions, false); err != nil {
		return err
	}
	return x.respondEmpty(s.config.Engine.Secrets.DeleteSecretVersions(x.r.Context(), &x.call, x.secretRef(in.Path), in.Versions))
}

func (s *Server) undeleteSecretVersions(x *exchange, in *wire.SecretVersionsRequest) error {
	return x.respondEmpty(s.config.Engine.Secrets.UndeleteSecretVersions(x.r.Context(), &x.call, x.secretRef(in.Path),
		in.Versions))
}

func (s *Server) destroySecret(x *exchange, in *wire.DestroySecretRequest) error {
	if err := x.checkSecretPlan(in.Path, in.Versions, in.All); err != nil {
		return err
	}

	x.call.Force = in.Force
	approval, err := s.config.Engine.Secrets.DestroySecret(x.r.Context(), &x.call, x.secretRef(in.Path), secrets.Destruction{
		Versions: in.Versions, All: in.All, Reason: in.Reason, WaitDays: in.WaitDays,
	})
	return x.respondDestruction(approval, err)
}

func (s *Server) cancelSecretDestruction(x *exchange, in *wire.SecretVersionsRequest) error {
	return x.respondEmpty(s.config.Engine.Secrets.CancelSecretDestruction(x.r.Context(), &x.call, x.secretRef(in.Path),
		in.Versions))
}

func wireSecretStore(s secrets.Store) wire.SecretStore {
	out := wire.SecretStore{
		Name: s.Record.Name, Kind: wire.StoreKindKV, Secrets: s.Secrets, Versions: s.Versions, Bytes: s.Bytes, Objects: s.Objects,
		CreatedBy: s.Record.CreatedBy, CreatedAt: formatUnixMilli(s.Record.CreatedAt),
	}
	switch {
	case s.Record.KMIP:
		out.Kind = wire.StoreKindKMIP
	case s.Record.Unversioned:
		out.KVVersion = 1
	default:
		out.KVVersion = 2
	}
	return out
}

func wireSecretMetadata(m secrets.Metadata) wire.SecretMetadata {
	out := wire.SecretMetadata{
		Store: m.Store, Path: m.Path, CurrentVersion: m.Current, RequireCAS: m.RequireCAS, Removed: m.Removed,
		CreatedAt: formatUnixMilli(m.CreatedAt), UpdatedAt: formatUnixMilli(m.UpdatedAt), MaxVersions: m.Effective.MaxVersions,
	}
	if after := m.Effective.Lifetime(); after != 0 {
		out.DeleteVersionAfter = after.String()
	}
	for _, name := range slices.Sorted(maps.Keys(m.Labels)) {
		out.Labels = append(out.Labels, wire.SecretLabel{Name: name, Value: m.Labels[name]})
	}
	for v := range m.Versions {
		erasure := m.ErasureOf(v)
		out.Versions = append(out.Versions, wire.SecretVersion{
			Version: v.Number, State: secretVersionState(v), Bytes: v.Size, CreatedBy: v.CreatedBy,
			CreatedAt: formatOptionalTime(v.CreatedAt), DeletedAt: formatOptionalTime(v.DeletedAt),
			DestroyAt: formatOptionalTime(erasure.At), DestroyDelay: erasure.Delays.String(), DestroyForced: erasure.Forced,
			ExpiresAt: formatOptionalTime(v.ExpiresAt), Pruned: v.Pruned,
		})
	}
	return out
}
