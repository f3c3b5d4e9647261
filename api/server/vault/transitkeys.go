package vault

import (
	"encoding/base64"
	"time"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/transit"
	"cryptoserve/engine/usecase"
)

func rejectExport(f *Fields) {
	f.Reject("exportable", reasonExport)
	f.Reject("allow_plaintext_backup", reasonExport)
}

func (a *Adapter) createKey(r *Request) error {
	f := &r.Body
	rejectExport(f)
	f.Reject("managed_key_name", "the appliance protects every key with its own HSM")
	f.Reject("managed_key_id", "the appliance protects every key with its own HSM")
	spec := transit.KeySpec{
		Name: r.Name, Type: entity.TransitType(f.Text("type")), Derived: f.Bool("derived"),
		Convergent: f.Bool("convergent_encryption"), KeyBytes: f.Int("key_size"),
		RotationPeriod: f.Duration("auto_rotate_period"),
	}
	if err := f.Err(); err != nil {
		return err
	}
	return r.respondKey(a.Engine.Transit.CreateKey(r.Context(), r.Call, spec))
}

func (a *Adapter) readKey(r *Request) error {
	derivation, invalid := base64.StdEncoding.DecodeString(r.HTTP.URL.Query().Get("context"))
	info, err := a.Engine.Transit.ReadDerivedKey(r.Context(), r.Call, r.Name, derivation)
	if err == nil && invalid != nil && info.Signs && info.Properties().Derived {
		return codec.InvalidField("context", codec.NotBase64)
	}
	return r.respondKey(info, err)
}

func (a *Adapter) rotateKey(r *Request) error {
	return r.respondKey(a.Engine.Transit.RotateKey(r.Context(), r.Call, r.Name))
}

func (a *Adapter) configureKey(r *Request) error {
	f := &r.Body
	rejectExport(f)
	var config transit.KeyConfig
	if f.Has("min_decryption_version") {
		config.MinDecryptionVersion = new(f.version("min_decryption_version"))
	}
	if f.Has("min_encryption_version") {
		config.MinEncryptionVersion = new(f.version("min_encryption_version"))
	}
	if f.Has("auto_rotate_period") {
		config.RotationPeriod = new(f.Duration("auto_rotate_period"))
	}
	if f.Has("deletion_allowed") {
		config.DeletionAllowed = new(f.Bool("deletion_allowed"))
	}
	if err := f.Err(); err != nil {
		return err
	}
	return r.respondKey(a.Engine.Transit.ConfigureKey(r.Context(), r.Call, r.Name, config))
}

func (a *Adapter) trimKey(r *Request) error {
	oldest := r.Body.version("min_available_version")
	if oldest == 0 {
		r.Body.Fail("min_available_version", "is required and must be positive")
	}
	if err := r.Body.Err(); err != nil {
		return err
	}
	return r.respondKey(a.Engine.Transit.TrimKey(r.Context(), r.Call, r.Name, oldest))
}

func (a *Adapter) deleteKey(r *Request) error {
	return r.NoContent(a.Engine.Transit.DeleteKey(r.Context(), r.Call, r.Name))
}

func (a *Adapter) listKeys(r *Request) error {
	list, err := a.Engine.Transit.ListKeys(r.Context(), r.Call, usecase.Range{})
	if err != nil {
		return err
	}
	return respondNames(r, list, 0)
}

func (r *Request) respondKey(info transit.KeyInfo, err error) error {
	if err != nil {
		return err
	}
	p := info.Properties()
	data := map[string]any{
		"name": info.Name(), "type": info.Type, "latest_version": info.Latest(),
		"min_decryption_version": info.Minimum(), "min_encryption_version": info.MinEncryption(), "min_available_version": info.Available,
		"derived": p.Derived, "exportable": false, "allow_plaintext_backup": false, "imported_key": info.Imported,
		"deletion_allowed": p.DeletionAllowed, "auto_rotate_period": int64(info.RotationPeriod() / time.Second),
		"supports_encryption": info.Encrypts, "supports_decryption": info.Encrypts, "supports_signing": info.Signs,
		"supports_derivation": p.Type.Symmetric() || p.Type == entity.TransitEd25519,
	}
	if p.Derived {
		data["kdf"] = "hkdf_sha256"
		data["convergent_encryption"] = p.Convergent
	}
	if p.Convergent {
		data["convergent_encryption_version"] = -1 // the value that Vault reports for a new key
	}
	if p.KeyBytes != 0 {
		data["key_size"] = p.KeyBytes
	}
	r.Warn(info.Warnings...)
	return r.respondVersions(data, "keys", func(yield func(uint32, any) bool) {
		for _, v := range info.Versions {
			if !yield(v.Number, describeVersion(&info, v)) {
				return
			}
		}
	})
}

// curveNames holds the names that Vault reports for the versions of ECDSA keys. Other keys report their type.
var curveNames = map[algs.Name]string{algs.ECDSAP256: "P-256", algs.ECDSAP384: "P-384", algs.ECDSAP521: "P-521"}

// describeVersion returns a version's creation time, with the public key if it has one.
func describeVersion(info *transit.KeyInfo, v *keys.Version) any {
	created := time.UnixMilli(v.CreatedAt).UTC()
	if len(v.Public) == 0 {
		return created.Unix()
	}
	keyType, public := info.Type, verifyingKeyText(info, v)
	if name, ok := curveNames[v.Algorithm]; ok {
		keyType = name
	}
	return map[string]string{
		"name": keyType, "creation_time": created.Format(time.RFC3339Nano), "public_key": public,
		"certificate_chain": "", "hybrid_public_key": "",
	}
}
