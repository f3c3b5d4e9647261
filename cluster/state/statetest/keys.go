package statetest

import (
	"fmt"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

func KeyID(context string, n int) string { return fmt.Sprintf("key_%s_%016x", context, n) }

func NewVersion(tenant, context string, number uint32, id string) keys.Version {
	return keys.Version{
		ID: id, Tenant: tenant, Context: context, Number: number, State: keys.Active, Algorithm: algs.AES256GCM, Bits: 256,
		Salt: Fill(keys.SaltBytes, byte(number)), CreatedAt: int64(number) * 1000, // #nosec G115 -- test values fit in a byte
	}
}

func NewContext(tenant, name, key string) command.CreateContext {
	return command.CreateContext{
		Context: entity.Context{
			Tenant: tenant, Name: name, Algorithm: algs.AES256GCM, Format: 4, Derivation: entity.Salted,
			Status: entity.Enabled, ActiveKey: key, Versions: 1, CreatedAt: 1000,
		},
		Version: NewVersion(tenant, name, 1, key),
	}
}

// Rotation returns a command that rotates the context "apple", which Seed creates in tenant ten-a. The new key version
// has the given number and the ID KeyID("apple", key). The context's first version is KeyID("apple", 3).
func Rotation(number uint32, key int) command.RotateContext {
	return command.RotateContext{Version: NewVersion("ten-a", "apple", number, KeyID("apple", key))}
}

// LeaseOne reserves one encryption from the message budget of the key version that Seed creates for the context "apple".
var LeaseOne = command.LeaseUsage{Key: KeyID("apple", 3), Count: 1}

func NewNamedKeyVersion(tenant, context, object string, number uint32, id string) keys.Version {
	return keys.Version{
		ID: id, Tenant: tenant, Context: context, KeyName: object, Number: number, State: keys.Active, Algorithm: algs.Ed25519,
		CreatedAt: int64(number) * 1000, Public: Fill(32, 9), Sealed: Fill(93, byte(number)), // #nosec G115 -- test values fit in a byte
	}
}

func NewKey(tenant, context, name, id string) command.CreateKey {
	return command.CreateKey{
		NamedKey: keys.NamedKey{
			Tenant: tenant, Name: name, Context: context, Purpose: keys.PurposeSign, Algorithm: algs.Ed25519, Protection: keys.Host,
			ActiveKey: id, Versions: 1, CreatedAt: 1000,
		},
		Version: NewNamedKeyVersion(tenant, context, name, 1, id),
	}
}

const (
	ImportOne = "import_0000000000000001"
	ImportTwo = "import_0000000000000002"
	ImportHSM = "import_0000000000000003"
	LegacyOne = "key_apple_a1b2c3d4"
)

func NewImport(tenant, id string, from, to int64) command.CreateImport {
	return command.CreateImport{Import: keys.Import{
		ID: id, Tenant: tenant, Protection: keys.Host, Public: Fill(40, 1), Sealed: Fill(60, 2), Hash: algs.SHA256, CreatedAt: from, ExpiresAt: to,
	}}
}

// HSMImport returns an import whose private key is HSM-protected.
func HSMImport(tenant, id string, from, to int64) command.CreateImport {
	c := NewImport(tenant, id, from, to)
	c.Import.Protection, c.Import.Wrapped, c.Import.Sealed = keys.HSM, c.Import.Sealed, nil
	return c
}

func Imported(c command.CreateKey) command.CreateKey {
	c.Import, c.Version.Imported = ImportOne, true
	return c
}

func NewMaster(tenant string, number uint32) keys.LegacyMaster {
	return keys.LegacyMaster{
		Number: number, Tenant: tenant, KCV: Fill(8, byte(number)), Wrapped: Fill(40, 3), CreatedAt: 5, // #nosec G115 -- test values fit in a byte
	}
}

func NewLegacy(tenant, context, id string, master uint32) command.ImportLegacy {
	return command.ImportLegacy{Tenant: tenant, Keys: []keys.LegacyKey{{
		Tenant: tenant, KeyID: id, Context: context, Master: master, OriginalTenant: "t", Number: 1, State: keys.Deactivated, CreatedAt: 5,
	}}}
}

// Destruction schedules a key version's destruction at time 100 with a waiting period of 1000.
func Destruction(tenant, key string) command.ScheduleDestruction {
	return command.ScheduleDestruction{Tenant: tenant, Key: key, At: 100, Wait: 1000, Reason: "because"}
}
