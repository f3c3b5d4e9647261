package vault

import (
	"cmp"
	"errors"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"encoding/json/v2"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/usecase"
)

// secretSettings holds the settings of a mount or a secret.
type secretSettings struct {
	CASRequired        bool   `json:"cas_required"`
	MaxVersions        uint32 `json:"max_versions"`
	DeleteVersionAfter string `json:"delete_version_after"`
}

// Clients take a max_versions of 0 to mean vaultVersions. A secret without a limit therefore reports unlimitedVersions as soon
// as they would expect the next write to prune. A mount always reports 0: clients use the larger of the two settings, and
// would overlook the limit of a secret.
const (
	vaultVersions     = 10
	unlimitedVersions = math.MaxInt32
)

func settingsOf(requireCAS bool, r entity.SecretRetention) secretSettings {
	return secretSettings{requireCAS, r.MaxVersions, r.Lifetime().String()}
}

// parseSettings returns the settings that a request for a mount or a secret names.
func parseSettings(f *Fields) (requireCAS *bool, retention entity.RetentionChange) {
	f.Reject("metadata_cas_required", reasonMetadataCAS)
	if f.Has("cas_required") {
		requireCAS = new(f.Bool("cas_required"))
	}
	if f.Has("max_versions") {
		retention.MaxVersions = new(f.signed("max_versions", unlimitedVersions))
	}
	if f.Has("delete_version_after") {
		retention.DeleteAfter = new(f.Duration("delete_version_after").Truncate(time.Second).Milliseconds())
	}
	return requireCAS, retention
}

func (a *Adapter) readStoreConfig(r *Request) error {
	store, err := a.Engine.Secrets.SecretStore(r.Context(), r.Call, r.Mount)
	if err != nil {
		return err
	}
	return r.Data(settingsOf(store.Record.RequireCAS, store.Record.Retention))
}

// writeStoreConfig accepts the current settings from every caller that may read them.
func (a *Adapter) writeStoreConfig(r *Request) error {
	requireCAS, retention := parseSettings(&r.Body)
	if err := r.Body.Err(); err != nil {
		return err
	}
	store, err := a.Engine.Secrets.SecretStore(r.Context(), r.Call, r.Mount)
	if err != nil {
		return err
	}
	if s := store.Record; requireCAS != nil && *requireCAS != s.RequireCAS || !s.Retention.With(retention).SameLimits(s.Retention) {
		err = a.Engine.Secrets.ConfigureSecretStore(r.Context(), r.Call, r.Mount, requireCAS, retention)
	}
	return r.NoContent(err)
}

// attribution names the application that wrote a version.
type attribution struct {
	Actor     string `json:"actor"`
	Operation string `json:"operation"`
	ClientID  string `json:"client_id"`
}

func writerOf(v secrets.Version) *attribution {
	switch {
	case v.CreatedBy == "":
		return nil
	case v.Number == 1:
		return &attribution{v.CreatedBy, "create", v.CreatedBy}
	default:
		return &attribution{v.CreatedBy, "update", v.CreatedBy}
	}
}

type listedVersion struct {
	secretVersion
	CreatedBy *attribution `json:"created_by"`
	DeletedBy *attribution `json:"deleted_by"` // always null; the audit log has it
}

func (a *Adapter) readSecretMetadata(r *Request) error {
	m, err := a.Engine.Secrets.SecretMetadata(r.Context(), r.Call, r.secretRef())
	if err != nil {
		return r.directoryAsMissing(err)
	}
	fields := struct {
		secretSettings
		CreatedTime    string             `json:"created_time"`
		UpdatedTime    string             `json:"updated_time"`
		CurrentVersion uint32             `json:"current_version"`
		OldestVersion  uint32             `json:"oldest_version"`
		CustomMetadata *map[string]string `json:"custom_metadata"`
		LastUpdatedBy  *attribution       `json:"last_updated_by"`
	}{
		settingsOf(m.RequireCAS, m.Retention),
		secretTime(m.CreatedAt), secretTime(m.UpdatedAt), m.Current, m.Oldest, customMetadata(m.Labels), writerOf(m.Newest),
	}
	if m.Effective.MaxVersions == 0 && !m.Retention.MaxVersionsSet && m.Current >= vaultVersions {
		fields.MaxVersions = unlimitedVersions
	}
	return r.respondVersions(fields, "versions", func(yield func(uint32, any) bool) {
		for v := range m.Versions {
			if !yield(v.Number, listedVersion{secretVersion: secretVersionOf(v), CreatedBy: writerOf(v)}) {
				return
			}
		}
	})
}

const reasonMetadataCAS = "metadata has no versions; change single labels with PATCH"

func (a *Adapter) writeSecretMetadata(r *Request) error {
	return a.setSecretMetadata(r, secrets.MetadataChange{Labels: r.Body.TextMap("custom_metadata")})
}

// patchSecretMetadata merges custom_metadata into the labels. A null value removes a label.
func (a *Adapter) patchSecretMetadata(r *Request) error {
	change := secrets.MetadataChange{Labels: r.Body.TextMap("custom_metadata"), Merge: true, MustExist: true}
	var labels map[string]any
	if len(change.Labels) > 0 && json.Unmarshal(r.Body.Raw("custom_metadata"), &labels) != nil {
		r.Body.Fail("custom_metadata", "must be a JSON object whose values are strings or null")
	}
	for name, value := range labels {
		if value == nil {
			change.Remove = append(change.Remove, name)
			delete(change.Labels, name)
		}
	}
	err := a.setSecretMetadata(r, change)
	if errors.Is(err, secrets.ErrNoSecret) {
		return WithStatus(http.StatusNotFound, err)
	}
	return err
}

func (a *Adapter) setSecretMetadata(r *Request, change secrets.MetadataChange) error {
	change.RequireCAS, change.Retention = parseSettings(&r.Body)
	removesLimit := func(m member) bool { return m.is("max_versions") && string(m.value) == "null" }
	if change.Merge && slices.ContainsFunc(r.Body.members, removesLimit) {
		change.Retention.MaxVersions = new(uint32(0))
	}
	if r.Body.Has("metadata_cas") { // 0 also is a condition
		r.Body.Fail("metadata_cas", "is not supported: "+reasonMetadataCAS)
	}
	if err := r.Body.Err(); err != nil {
		return err
	}
	return r.NoContent(a.Engine.Secrets.SetSecretMetadata(r.Context(), r.Call, r.secretRef(), change))
}

// listSecrets lists a directory. OpenBao clients page through it with the parameters after and limit.
func (a *Adapter) listSecrets(r *Request) error {
	limit, err := r.queryInt("limit")
	if err != nil {
		return err
	}
	query := r.HTTP.URL.Query()
	excludeDeleted, err := strconv.ParseBool(cmp.Or(query.Get("exclude_deleted"), "false"))
	if err != nil {
		return codec.InvalidField("exclude_deleted", "must be true or false")
	}
	entries, err := a.Engine.Secrets.ListSecrets(r.Context(), r.Call, r.Mount, r.Path, usecase.Range{After: query.Get("after")})
	if err != nil {
		return err
	}
	return respondNames(r, func(yield func(string, secrets.Entry) bool) {
		entries(func(name string, e secrets.Entry) bool { return excludeDeleted && e.Deleted || yield(name, e) })
	}, limit)
}

// customMetadata returns a secret's labels in a form that is encoded as null if there are none.
func customMetadata(labels map[string]string) *map[string]string {
	if len(labels) == 0 {
		return nil
	}
	return &labels
}
