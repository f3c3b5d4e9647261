package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"cryptoserve/api/wire"
)

// Keys lists the key objects that the token's subject may use, in order of name.
func (c *Client) Keys(ctx context.Context) ([]wire.Key, error) {
	answer, err := get[wire.KeysResponse](ctx, c, at("keys"))
	return answer.Keys, err
}

// Key gives one key object with its versions.
func (c *Client) Key(ctx context.Context, name string) (wire.Key, error) {
	return get[wire.Key](ctx, c, at("keys", name))
}

// CreateKey makes a key object with a new first version. It is never repeated when the outcome of a try is unknown.
func (c *Client) CreateKey(ctx context.Context, req wire.CreateKeyRequest) (wire.Key, error) {
	return change[wire.Key](ctx, c, at("keys"), req)
}

// RotateKey gives a key object a new version, which protects from now on. It is never repeated when the outcome of a try is
// unknown: look at Key first.
func (c *Client) RotateKey(ctx context.Context, name string) (wire.Key, error) {
	return change[wire.Key](ctx, c, at("keys", name, "rotate"), nil)
}

// DisableKey makes a key object serve nothing until EnableKey.
func (c *Client) DisableKey(ctx context.Context, name string) (wire.Key, error) {
	return change[wire.Key](ctx, c, at("keys", name, "disable"), nil)
}

// EnableKey makes a disabled key object serve again.
func (c *Client) EnableKey(ctx context.Context, name string) (wire.Key, error) {
	return change[wire.Key](ctx, c, at("keys", name, "enable"), nil)
}

// PublicKey gives the public half of a version of a key object; version 0 means the one that protects.
func (c *Client) PublicKey(ctx context.Context, name string, version uint32) (wire.PublicKeyResponse, error) {
	from := at("keys", name, "public")
	if version != 0 {
		from.path += "?version=" + strconv.FormatUint(uint64(version), 10)
	}
	return get[wire.PublicKeyResponse](ctx, c, from)
}

// CreateImport makes a pair that one key can be imported with. Wrap the key as wire.ImportResponse tells, then call
// ImportKey or ImportLegacy before the pair expires.
func (c *Client) CreateImport(ctx context.Context, req wire.CreateImportRequest) (wire.ImportResponse, error) {
	return change[wire.ImportResponse](ctx, c, at("key-imports"), req)
}

// DropImport drops a pair that waits for a wrapped key.
func (c *Client) DropImport(ctx context.Context, importID string) error {
	return done(once[struct{}](ctx, c, http.MethodDelete, at("key-imports", importID), nil))
}

// ImportKey brings a wrapped key. A key object of the name gets another version, or is made. It is never repeated when the
// outcome of a try is unknown; its pair is used up by success only.
func (c *Client) ImportKey(ctx context.Context, importID string, req wire.ImportKeyRequest) (wire.Key, error) {
	return change[wire.Key](ctx, c, at("key-imports", importID), req)
}

// ImportLegacy imports key versions of a deployment of the public original: 1,000 at most in one call.
func (c *Client) ImportLegacy(ctx context.Context, req wire.LegacyImportRequest) (wire.LegacyImportResponse, error) {
	return change[wire.LegacyImportResponse](ctx, c, at("legacy-imports"), req)
}

// LegacyImports lists the imported deployments of the public original, and whether their keys are still needed.
func (c *Client) LegacyImports(ctx context.Context) ([]wire.LegacyImport, error) {
	answer, err := get[wire.LegacyImportsResponse](ctx, c, at("legacy-imports"))
	return answer.Imports, err
}

// CancelLegacyDestruction cancels the scheduled destruction of an imported master key.
func (c *Client) CancelLegacyDestruction(ctx context.Context, master uint32) error {
	to := at("legacy-imports", strconv.FormatUint(uint64(master), 10), "cancel-destroy")
	return done(change[struct{}](ctx, c, to, nil))
}

// DestroyLegacyImport schedules the destruction of an imported master key with all of its key versions, which may need
// approval.
func (c *Client) DestroyLegacyImport(ctx context.Context, master uint32, reason string) (Changed[struct{}], error) {
	to := at("legacy-imports", strconv.FormatUint(uint64(master), 10), "destroy")
	return approvable[struct{}](ctx, c, http.MethodPost, to, wire.CompromiseRequest{Reason: reason})
}

// Version returns one version of a context's key, or of a key object, by its id, which ciphertexts and audit records name.
func (c *Client) Version(ctx context.Context, keyID string) (wire.Version, error) {
	return get[wire.Version](ctx, c, at("key-versions", keyID))
}

// ContextVersions lists the versions of a context's own key with their use, newest first.
func (c *Client) ContextVersions(ctx context.Context, name string) ([]wire.Version, error) {
	answer, err := get[wire.VersionsResponse](ctx, c, at("contexts", name, "versions"))
	return answer.Versions, err
}

// KeyVersions lists the versions of a key object with their use, newest first.
func (c *Client) KeyVersions(ctx context.Context, name string) ([]wire.Version, error) {
	answer, err := get[wire.VersionsResponse](ctx, c, at("keys", name, "versions"))
	return answer.Versions, err
}

// KeyUsage says who still uses old keys: the versions that another one replaced and that processed something since. An empty
// name means those of all contexts.
func (c *Client) KeyUsage(ctx context.Context, contextName string) ([]wire.Version, error) {
	from := at("key-usage")
	if contextName != "" {
		from.path += "?context=" + url.QueryEscape(contextName)
	}
	answer, err := get[wire.VersionsResponse](ctx, c, from)
	return answer.Versions, err
}

// SuspendVersion stops every use of a version until ResumeVersion. The reason may be empty, here and below unless it says
// otherwise. Changes of versions are never repeated when the outcome of a try is unknown.
func (c *Client) SuspendVersion(ctx context.Context, keyID, reason string) (wire.Version, error) {
	return change[wire.Version](ctx, c, at("key-versions", keyID, "suspend"), wire.VersionChangeRequest{Reason: reason})
}

// ResumeVersion ends a suspension.
func (c *Client) ResumeVersion(ctx context.Context, keyID, reason string) (wire.Version, error) {
	return change[wire.Version](ctx, c, at("key-versions", keyID, "resume"), wire.VersionChangeRequest{Reason: reason})
}

// DeactivateVersion ends the protection with a version; what it protected can still be processed.
func (c *Client) DeactivateVersion(ctx context.Context, keyID, reason string) (wire.Version, error) {
	return change[wire.Version](ctx, c, at("key-versions", keyID, "deactivate"), wire.VersionChangeRequest{Reason: reason})
}

// CompromiseVersion marks a version as known to others, for good. A reason is needed.
func (c *Client) CompromiseVersion(ctx context.Context, keyID, reason string) (wire.Version, error) {
	return change[wire.Version](ctx, c, at("key-versions", keyID, "compromise"), wire.CompromiseRequest{Reason: reason})
}

// CancelDestruction takes back the destruction of a version that still waits.
func (c *Client) CancelDestruction(ctx context.Context, keyID, reason string) (wire.Version, error) {
	return change[wire.Version](ctx, c, at("key-versions", keyID, "cancel-destroy"), wire.VersionChangeRequest{Reason: reason})
}

// DestroyVersion has a version destroyed when its waiting period is over, which may need approval.
func (c *Client) DestroyVersion(ctx context.Context, keyID string, req wire.DestroyRequest) (Changed[wire.DestroyResponse], error) {
	return approvable[wire.DestroyResponse](ctx, c, http.MethodPost, at("key-versions", keyID, "destroy"), req)
}

// SetContextMinimum closes the versions of a context's key with lower numbers; 0 closes none.
func (c *Client) SetContextMinimum(ctx context.Context, name string, version uint32) (wire.MinimumVersion, error) {
	return again[wire.MinimumVersion](ctx, c, http.MethodPut, at("contexts", name, "minimum-version"), wire.MinimumVersion{Version: version})
}

// SetKeyMinimum closes the versions of a key object with lower numbers; 0 closes none.
func (c *Client) SetKeyMinimum(ctx context.Context, name string, version uint32) (wire.MinimumVersion, error) {
	return again[wire.MinimumVersion](ctx, c, http.MethodPut, at("keys", name, "minimum-version"), wire.MinimumVersion{Version: version})
}

// SetKeyRotation sets at which age in days a key object is rotated automatically; 0 is never.
func (c *Client) SetKeyRotation(ctx context.Context, name string, days int) (wire.KeyRotation, error) {
	return again[wire.KeyRotation](ctx, c, http.MethodPut, at("keys", name, "rotation"), wire.KeyRotation{Days: days})
}
