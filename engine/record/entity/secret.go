package entity

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/record/stamp"
)

// Limits on stored secrets.
const (
	// DefaultSecretBytes is the maximum size of a new value, unless SecretBytesSetting is set, and always before
	// protocol version 6. MaxSecretBytes is the highest value of that setting.
	DefaultSecretBytes = 64 << 10
	MaxSecretBytes     = 512 << 10
	// MaxSecretName is the maximum length of "store/path" in bytes. An audit record holds a name of this length in full.
	MaxSecretName = 255
	// MaxSecretLabels is the maximum number of a secret's labels, and MaxSecretLabelBytes their maximum total size.
	MaxSecretLabels     = 64
	MaxSecretLabelBytes = 8 << 10
)

// SecretBytesSetting is the cluster setting that limits the size of a new secret value or KMIP object.
const SecretBytesSetting = "limits.secret_bytes"

// SecretStore is a named collection of a tenant's secrets.
type SecretStore struct {
	Tenant string `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
	// ID is random. It distinguishes the store from a deleted one that had the same name.
	ID        string `cbor:"3,keyasint"`
	CreatedAt int64  `cbor:"4,keyasint"`
	CreatedBy string `cbor:"5,keyasint"`
	// KMIP means that the store holds KMIP objects instead of key-value secrets.
	KMIP bool `cbor:"6,keyasint,omitempty"`
	// PrunedThrough is the latest creation time of an erased secret or KMIP object whose tombstone was dropped.
	PrunedThrough int64 `cbor:"7,keyasint,omitempty"`
	// MergedIDs are the IDs of other stores with this name whose contents a restore added to this one.
	MergedIDs []string `cbor:"8,keyasint,omitempty"`
	// Unversioned marks a KV version 1 store, in which each secret has one value. It never changes.
	Unversioned bool `cbor:"9,keyasint,omitempty" since:"5"`
	// RequireCAS and Retention apply to every secret in the store, together with the secret's own settings.
	RequireCAS bool            `cbor:"50,keyasint,omitempty" since:"5"`
	Retention  SecretRetention `cbor:"51,keyasint,omitzero" since:"5"`

	Stamps stamp.Set `cbor:"63,keyasint,omitzero" since:"5"`
}

// MayHaveErased reports whether the store may have erased a secret with the given creation time, which is 0 if unknown,
// and kept no record of it.
func (s *SecretStore) MayHaveErased(createdAt int64) bool {
	return s.PrunedThrough != 0 && createdAt <= s.PrunedThrough
}

// SecretRef identifies a secret.
type SecretRef struct {
	Tenant string `cbor:"1,keyasint"`
	Store  string `cbor:"2,keyasint"`
	Path   string `cbor:"3,keyasint"`
}

// Name returns the secret's name within its tenant.
func (r SecretRef) Name() string { return r.Store + "/" + r.Path }

// Secret holds the metadata of a stored secret. The record outlives the versions, so that a restore cannot bring back a
// destroyed one. Since protocol version 5, a secret that is written after its removal is a new record.
type Secret struct {
	SecretRef
	// Versions is the highest version number that was assigned.
	Versions  uint32 `cbor:"4,keyasint,omitempty"`
	CreatedAt int64  `cbor:"5,keyasint"`
	CreatedBy string `cbor:"6,keyasint"`
	UpdatedAt int64  `cbor:"7,keyasint"`
	// Labels is custom metadata. Unlike values, labels are visible to administrators.
	Labels map[string]string `cbor:"8,keyasint,omitempty"`
	// RequireCAS rejects a write that does not name the version it replaces.
	RequireCAS bool `cbor:"9,keyasint,omitempty"`
	// Removed means that the whole secret was destroyed and has not been written since. RemovedThrough is the value of
	// Versions at that time: applications no longer see the versions up to it.
	Removed        bool   `cbor:"10,keyasint,omitempty"`
	RemovedThrough uint32 `cbor:"11,keyasint,omitempty"`
	// KMIP is set if and only if the store is a KMIP store. Labels, RequireCAS and Removed are then unused.
	KMIP *KMIPObject `cbor:"12,keyasint,omitempty"`
	// Reserved is the highest version number that a recovery has set aside; see keys.NextNumber.
	Reserved uint32 `cbor:"40,keyasint,omitempty" since:"5"`
	// Erasures lists the erased versions if KeepsErasures is true; see ErasedNumbers.
	Erasures Numbers `cbor:"41,keyasint,omitempty" since:"5"`
	// Locks are the changes to KMIP that an owner can undo, and LocksDueAt is when the next of them expires, or 0.
	// The state machine assigns both.
	Locks      []ObjectLock `cbor:"42,keyasint,omitempty" since:"5"`
	LocksDueAt int64        `cbor:"43,keyasint,omitempty" since:"5"`
	// Retention holds the secret's own settings; see SecretStore.RetentionOf.
	Retention SecretRetention `cbor:"50,keyasint,omitzero" since:"5"`
	// FirstPath is the path that the secret had before a new secret took it.
	FirstPath string `cbor:"51,keyasint,omitempty" since:"5"`
	// Erased means that a removed secret has no versions left, and counts toward no quota.
	Erased bool `cbor:"52,keyasint,omitempty" since:"5"`
	// Imported means that an import created the secret, whose CreatedAt is then that of the original. It never changes.
	Imported bool `cbor:"56,keyasint,omitempty" since:"6"`
	// ReturnedAt is when a restore gave the secret its first path in place of another secret, or 0. RestoredAside means
	// that it had already left that path when a restore added it. Both serve only to select its audit records.
	ReturnedAt    int64 `cbor:"57,keyasint,omitempty" since:"6"`
	RestoredAside bool  `cbor:"58,keyasint,omitempty" since:"6"`
	// Origin is set if an import has recorded the secret's source.
	Origin *SecretOrigin `cbor:"59,keyasint,omitempty" since:"7"`

	Stamps stamp.Set `cbor:"63,keyasint,omitzero" since:"5"`
}

// SecretTenure is a period in which a secret had a name. To is exclusive, and 0 if the secret still has the name.
type SecretTenure struct {
	Name     string
	From, To int64
}

// Current returns the number of the newest version, or 0 if the secret is nil or has no versions.
func (s *Secret) Current() uint32 {
	if s == nil || s.Versions == s.RemovedThrough {
		return 0
	}
	return s.Versions
}

// NextVersion returns the number of the secret's next version.
func (s *Secret) NextVersion() uint32 { return keys.NextNumber(s.Versions, s.Reserved) }

// KeepsErasures reports whether a missing version may never have existed here, as after a recovery or an import.
func (s *Secret) KeepsErasures() bool { return s.Reserved != 0 || s.Imported }

// ImportedFrom reports whether the secret is the import of one with the given creation time.
func (s *Secret) ImportedFrom(createdAt int64) bool { return s.Imported && s.CreatedAt == createdAt }

// Spent reports whether the number of a missing version has, or may have, named a value here.
func (s *Secret) Spent(number uint32) bool {
	return number <= max(s.Reserved, s.RemovedThrough) || s.ErasedNumbers().Contains(number)
}

// ErasedNumbers tells an erased version from one that never existed here. It says nothing about versions that exist.
func (s *Secret) ErasedNumbers() Numbers {
	if !s.KeepsErasures() && s.Versions > 0 {
		return Numbers{{1, s.Versions}}
	}
	return s.Erasures
}

// SecretVersion is one value of a secret. Destroying the version deletes this record.
type SecretVersion struct {
	SecretRef
	Number uint32 `cbor:"4,keyasint"`
	// Sealed is the value, encrypted under a key derived from the master key. Size is the length of the plaintext.
	Sealed    []byte `cbor:"5,keyasint"`
	Size      int    `cbor:"6,keyasint,omitempty"`
	CreatedAt int64  `cbor:"7,keyasint"`
	CreatedBy string `cbor:"8,keyasint"`
	// DeletedAt is the time of a soft deletion, and DestroyAt that of a scheduled destruction. The version can be read
	// only if both are 0.
	DeletedAt int64 `cbor:"9,keyasint,omitempty"`
	DestroyAt int64 `cbor:"10,keyasint,omitempty"`
	// Reason is the reason that a user gave for the destruction.
	Reason string `cbor:"11,keyasint,omitempty"`
	// KMIP means that the value is the material of a KMIP object. The state machine assigns it.
	KMIP bool `cbor:"12,keyasint,omitempty"`
	// SealedPath is the path that the value was encrypted for, if it has another one now.
	SealedPath string `cbor:"40,keyasint,omitempty" since:"5"`
	// ExpiresAt is the time from which the version counts as soft-deleted, or 0. Pruned means that newer versions have
	// displaced it, which scheduled its destruction. The state machine assigns both.
	ExpiresAt int64 `cbor:"50,keyasint,omitempty" since:"5"`
	Pruned    bool  `cbor:"51,keyasint,omitempty" since:"5"`
	// Recovered means that a user has made an overwritten value of a KV version 1 store readable again or, from cluster
	// protocol version 9, canceled the destruction of a pruned version. From that version, no write prunes it.
	Recovered bool `cbor:"52,keyasint,omitempty" since:"5"`
	// Destruction describes the request that set DestroyAt. The state machine assigns it.
	Destruction keys.Destruction `cbor:"53,keyasint,omitzero" since:"9"`

	Stamps stamp.Set `cbor:"63,keyasint,omitzero" since:"5"`
}

// DestructionKind returns the kind of the version's scheduled destruction. Before cluster protocol version 9, the reason
// tells: users must give one, and applications and retention give none.
func (v *SecretVersion) DestructionKind() keys.DestructionKind {
	if v.Reason == "" {
		return v.Destruction.KindOf(v.DestroyAt, keys.ClientDestruction)
	}
	return v.Destruction.KindOf(v.DestroyAt, keys.UserDestruction)
}

// CheckSecretPath returns an error that completes the sentence "the path ..." if a secret cannot have the path.
func CheckSecretPath(store, path string) error {
	switch {
	case len(store)+1+len(path) > MaxSecretName:
		return fmt.Errorf("must be at most %d bytes, including the store name and a slash", MaxSecretName)
	case !printable(path):
		return errors.New("must be UTF-8 text without control characters")
	}
	for segment := range strings.SplitSeq(path, "/") {
		if segment == "" || segment == "." || segment == ".." {
			return errors.New(`must be names separated by single slashes, none of which is empty, "." or ".."`)
		}
	}
	return nil
}

// CheckSecretLabels returns an error that completes the sentence "the labels ..." if the labels are invalid.
func CheckSecretLabels(labels map[string]string) error {
	if len(labels) > MaxSecretLabels || LabelBytes(labels) > MaxSecretLabelBytes {
		return fmt.Errorf("must have at most %d entries and %d bytes", MaxSecretLabels, MaxSecretLabelBytes)
	}
	for name, value := range labels {
		if name == "" || !printable(name) || !printable(value) {
			return errors.New("must have non-empty names and be UTF-8 text without control characters")
		}
	}
	return nil
}

// LabelBytes returns the total size of the labels' names and values.
func LabelBytes(labels map[string]string) (n int) {
	for name, value := range labels {
		n += len(name) + len(value)
	}
	return n
}

func printable(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl)
}

// ID identifies the version within its tenant, in the form "store/path#number".
func (v *SecretVersion) ID() string { return v.Name() + "#" + strconv.FormatUint(uint64(v.Number), 10) }

// ParseSecretVersionID splits the result of SecretVersion.ID. The number is 0 if the ID is malformed.
func ParseSecretVersionID(tenant, id string) (SecretRef, uint32) {
	at := strings.LastIndexByte(id, '#')
	number, err := strconv.ParseUint(id[at+1:], 10, 32)
	if at < 0 || err != nil {
		return SecretRef{}, 0
	}
	store, path, _ := strings.Cut(id[:at], "/")
	return SecretRef{Tenant: tenant, Store: store, Path: path}, uint32(number)
}
