package vault

import (
	"github.com/go-json-experiment/json"

	"cryptoserve/engine/secrets"
	"cryptoserve/engine/usecase"
)

// secretSettings holds the settings of a mount or a secret. The zero MaxVersions stands for the absence of a limit.
type secretSettings struct {
	CASRequired        bool   `json:"cas_required"`
	MaxVersions        int    `json:"max_versions"`
	DeleteVersionAfter string `json:"delete_version_after"`
}

const keepForever = "0s"

// rejectRetention rejects the options that would delete versions automatically. A database that encrypts its tables
// with a secret needs every old version.
func rejectRetention(f *Fields) {
	const reason = "versions are kept until they are deleted or destroyed explicitly; omit it or set it to 0"
	f.Reject("max_versions", reason)
	f.Reject("delete_version_after", reason)
}

func (a *Adapter) readStoreConfig(r *Request) error {
	if _, err := a.Engine.SecretStore(r.Context(), r.Call, r.Mount); err != nil {
		return err
	}
	return r.Data(secretSettings{DeleteVersionAfter: keepForever})
}

// writeStoreConfig accepts only the settings that every store has, so it changes nothing.
func (a *Adapter) writeStoreConfig(r *Request) error {
	rejectRetention(&r.Body)
	r.Body.Reject("cas_required", "set it in the metadata of each secret")
	r.Body.Reject("metadata_cas_required", reasonMetadataCAS)
	if err := r.Body.Err(); err != nil {
		return err
	}
	_, err := a.Engine.SecretStore(r.Context(), r.Call, r.Mount)
	return r.NoContent(err)
}

func (a *Adapter) readSecretMetadata(r *Request) error {
	m, err := a.Engine.SecretMetadata(r.Context(), r.Call, r.secretRef())
	if err != nil {
		return err
	}
	fields := struct {
		secretSettings
		CreatedTime    string             `json:"created_time"`
		UpdatedTime    string             `json:"updated_time"`
		CurrentVersion uint32             `json:"current_version"`
		OldestVersion  uint32             `json:"oldest_version"`
		CustomMetadata *map[string]string `json:"custom_metadata"`
	}{
		secretSettings{CASRequired: m.RequireCAS, DeleteVersionAfter: keepForever},
		secretTime(m.CreatedAt), secretTime(m.UpdatedAt), m.Current, m.Oldest, customMetadata(m.Labels),
	}
	return r.respondVersions(fields, "versions", func(yield func(uint32, any) bool) {
		for v := range m.Versions {
			if !yield(v.Number, secretVersionOf(v)) {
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
	var labels map[string]*string
	if text := r.Body.Raw("custom_metadata"); text != nil && json.Unmarshal(text, &labels) != nil {
		r.Body.Fail("custom_metadata", "must be a JSON object whose values are strings or null")
	}
	change := secrets.MetadataChange{Labels: map[string]string{}, Merge: true}
	for name, value := range labels {
		if value == nil {
			change.Remove = append(change.Remove, name)
		} else {
			change.Labels[name] = *value
		}
	}
	return a.setSecretMetadata(r, change)
}

func (a *Adapter) setSecretMetadata(r *Request, change secrets.MetadataChange) error {
	rejectRetention(&r.Body)
	r.Body.Reject("metadata_cas_required", reasonMetadataCAS)
	if r.Body.Has("metadata_cas") { // 0 also is a condition
		r.Body.Fail("metadata_cas", "is not supported: "+reasonMetadataCAS)
	}
	if r.Body.Has("cas_required") {
		change.RequireCAS = new(r.Body.Bool("cas_required"))
	}
	if err := r.Body.Err(); err != nil {
		return err
	}
	return r.NoContent(a.Engine.SetSecretMetadata(r.Context(), r.Call, r.secretRef(), change))
}

// listSecrets lists a directory. OpenBao clients page through it with the parameters after and limit.
func (a *Adapter) listSecrets(r *Request) error {
	limit, err := r.queryInt("limit")
	if err != nil {
		return err
	}
	entries, err := a.Engine.ListSecrets(r.Context(), r.Call, r.Mount, r.Path,
		usecase.Range{After: r.HTTP.URL.Query().Get("after")})
	if err != nil {
		return err
	}
	return respondNames(r, entries, limit)
}

// customMetadata returns a secret's labels in a form that is encoded as null if there are none.
func customMetadata(labels map[string]string) *map[string]string {
	if len(labels) == 0 {
		return nil
	}
	return &labels
}
