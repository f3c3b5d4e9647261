package entity

import (
	"slices"

	"cryptoserve/engine/record/stamp"
)

// ClusterSettings is one revision of the settings that all nodes share; see package clustersettings.
type ClusterSettings struct {
	// Revision starts at 1. After a recovery that loses writes, a number can be used again for other values.
	Revision uint64 `cbor:"1,keyasint"`
	// Values is the JSON form of the settings without their secrets.
	Values []byte `cbor:"2,keyasint"`
	// Secrets is the JSON form of the complete settings, encrypted with Values as associated data. From protocol
	// version 8, it can start with the keys.Mark of a later master key generation than the first.
	Secrets []byte `cbor:"3,keyasint"`
	// SecretRevisions lets the audit log show which secrets a revision changes.
	SecretRevisions []SecretRevision `cbor:"4,keyasint,omitempty"`
	// ChangedBy is the ID of the user who requested the revision. It is empty if initial setup or a restore stored it.
	ChangedBy  string `cbor:"5,keyasint,omitempty"`
	ChangedAt  int64  `cbor:"6,keyasint"`
	ApprovedBy string `cbor:"7,keyasint,omitempty"` // ID of the second approver, if there was one
	// Parts lists the keys and list entries that have ever changed. In a command or a request, it lists those that the
	// revision changes, without stamps.
	Parts []SettingsPart `cbor:"8,keyasint,omitempty"`
	// Quotas repeats the quotas in Values, so that the state machine need not parse JSON.
	Quotas []QuotaLimit `cbor:"9,keyasint,omitempty" since:"5"`
	// Origins has an element for each key and named entry that is set, and that a user changed under protocol version 6.
	Origins []SettingOrigin `cbor:"30,keyasint,omitempty" since:"6"`
	// SecretBytes repeats SecretBytesSetting, so that a write need not parse JSON. It is 0 if that is not set.
	SecretBytes int `cbor:"59,keyasint,omitempty" since:"6"`
}

// SecretLimit returns the maximum size in bytes of a new secret value or KMIP object. s may be nil.
func (s *ClusterSettings) SecretLimit() int {
	if s == nil || s.SecretBytes == 0 {
		return DefaultSecretBytes
	}
	return s.SecretBytes
}

// SettingOrigin records who set a key or a named entry of a list.
type SettingOrigin struct {
	Part  string   `cbor:"1,keyasint"`
	Users []string `cbor:"2,keyasint,omitempty"` // IDs of the latest users to change it, oldest first
	// Admits is set for a login provider: to the ID of the tenant whose owner decided whom it admits, or to
	// AdmitsByConsent. It is empty if initial setup or an earlier protocol version decided that.
	Admits string `cbor:"3,keyasint,omitempty"`
}

// AdmitsByConsent marks a login provider that its tenant must list in Settings.AllowedProviders.
const AdmitsByConsent = "consent"

// Origin returns the origin of a part, which has only that name if none is recorded. s may be nil.
func (s *ClusterSettings) Origin(part string) SettingOrigin {
	if s != nil {
		if i := slices.IndexFunc(s.Origins, func(o SettingOrigin) bool { return o.Part == part }); i >= 0 {
			return s.Origins[i]
		}
	}
	return SettingOrigin{Part: part}
}

// SettingsPart records the latest change of a key or list entry, including its removal.
type SettingsPart struct {
	Name    string      `cbor:"1,keyasint"` // such as sign_in.providers[corp]
	Changed stamp.Stamp `cbor:"2,keyasint,omitzero"`
}

// SecretRevision is the revision of the cluster settings in which a secret last changed.
type SecretRevision struct {
	Field    string `cbor:"1,keyasint"` // such as audit.sinks[siem].token
	Revision uint64 `cbor:"2,keyasint"`
}

// CurrentRevision returns the revision, or 0 if s is nil.
func (s *ClusterSettings) CurrentRevision() uint64 {
	if s == nil {
		return 0
	}
	return s.Revision
}

// SettingsRequest is the next revision of the cluster settings while it awaits a second approver. A cluster has at most
// one.
type SettingsRequest struct {
	ID       string          `cbor:"1,keyasint"`
	Settings ClusterSettings `cbor:"2,keyasint"`
	// UserRevision is the revision of the requester's record. The request is void once that changes.
	UserRevision uint32 `cbor:"3,keyasint,omitempty"`
	ExpiresAt    int64  `cbor:"4,keyasint"`
}

// Open reports whether the request can be approved at the given time. r and requester may be nil.
func (r *SettingsRequest) Open(requester *User, at int64) bool {
	return r != nil && at < r.ExpiresAt && requester != nil && requester.Active() && requester.Revision == r.UserRevision
}
