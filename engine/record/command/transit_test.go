package command

import (
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// The records of the transit examples set every field, including combinations that the state machine rejects.
var (
	fullTransitContext = entity.Context{
		Tenant: tenantID, Name: "Orders_1", Description: "orders", Algorithm: algs.AES256GCM, Format: entity.FormatTransit,
		Derivation: entity.Salted, Status: entity.Enabled, ActiveKey: "key_Orders_1_0123456789abcdef", Versions: 3,
		CreatedAt: 1760000000100, Enforcement: entity.EnforceWarn, Allowed: []algs.Name{algs.AES256GCM}, MinimumBits: 192,
		QuantumSafe: true, Ciphers: []string{"AES"}, Modes: []string{"gcm"}, MinimumVersion: 2, RotationDays: 90,
		RotateAfter: 1 << 30, SelfService: true, Layers: &fullLayers, Revision: 4, Consistency: entity.Strict, ClientKeySeconds: 300,
		Transit: &entity.TransitKey{
			Type: entity.TransitAES256, Derived: true, Convergent: true, DeletionAllowed: true, Deleted: true, KeyBytes: 64, CreatedBy: applicationID,
		},
	}
	fullTransitNamedKey = keys.NamedKey{
		Tenant: tenantID, Name: "Orders_1", Context: "Orders_1", Purpose: keys.PurposeSign, Algorithm: algs.Ed25519,
		Protection: keys.Host, Disabled: true, ActiveKey: "key_Orders_1_0123456789abcdef", Versions: 3, CreatedAt: 1760000000100,
		Description: "orders", MinimumVersion: 2, RotationDays: 90, Adopted: true,
	}
	fullTransitVersion = keys.Version{
		ID: "key_Orders_1_0123456789abcdef", Tenant: tenantID, Context: "Orders_1", Number: 3, State: keys.Active,
		Algorithm: algs.AES256GCM, Bits: 256, Salt: fill(32, 100), CreatedAt: 1760000000100, DeactivatedAt: 1760000000101,
		Leased: 1 << 20, KeyName: "Orders_1", Public: fill(32, 101), Sealed: fill(125, 102), Wrapped: fill(40, 103), Imported: true,
		DestroyAt: 1760000000102, DestroyedAt: 1760000000103, Reason: "retired", Hash: algs.SHA256, Generation: 2, Origin: 1,
		TransitFormat: true, WithHMACKey: true,
	}
	fullTransitSettings = func() entity.Settings {
		s := fullSettings
		s.PasskeyRoles, s.ResidentKeyLimit = []entity.Role{entity.Owner}, 100
		s.OperatorAuditScope, s.ForbidTransitFormat = entity.ApplianceScope, true
		return s
	}()
)
