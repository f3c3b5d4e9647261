package usecase

import (
	"bytes"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// A client that does not find its key or secret usually creates it, and cannot know that a recovery has lost it. Every
// path that creates a name as a side effect of using it must therefore call CheckImplicit.

// GuardImplicit sets the function behind CheckImplicit. Call it before the engine serves requests.
func (b *Base) GuardImplicit(guard func(entity.ClientName) error) { b.implicit = guard }

// CheckImplicit returns a retryable error if a backup with unseen writes has, or may have, one of the names.
func (b *Base) CheckImplicit(names ...entity.ClientName) error {
	if b.implicit == nil {
		return nil
	}
	for _, name := range names {
		if err := b.implicit(name); err != nil {
			return err
		}
	}
	return nil
}

// implicitNames returns the secret paths, KMIP names, and PKCS#11 labels and IDs that an application's command brings
// into use. KMIP and PKCS#11 count as implicit because clients create whatever they fail to locate.
func implicitNames(tenant TenantView, cmd command.Command) (names []entity.ClientName) {
	switch cmd := cmd.(type) {
	case command.PutSecret:
		return newPath(tenant, cmd.Version.SecretRef)
	case command.SetSecretMetadata:
		return newPath(tenant, cmd.Secret)
	case command.CreateKMIPObjects:
		for _, o := range cmd.Objects {
			names = append(names, newObjectNames(tenant, o.Version.SecretRef, o.Object.Names)...)
		}
	case command.UpdateKMIPObject:
		if !cmd.Object.Destroyed() {
			return newObjectNames(tenant, cmd.Secret, cmd.Object.Names)
		}
	case command.RekeyKMIPObject:
		return newObjectNames(tenant, cmd.Replaced.Secret, cmd.Replacement.Object.Names)
	case command.CreateKey:
		v := &cmd.Version
		return entity.NamesOfLabels(v.Tenant, v.Context,
			v.ObjectLabel(keys.PrivateKeyObject), v.ObjectLabel(keys.PublicKeyObject))
	case command.StoreCertificates:
		for _, c := range cmd.Certificates {
			names = append(names, entity.NamesOfLabels(cmd.Tenant, cmd.Context, c.Object)...)
		}
	case command.LabelSigningObject:
		return changedLabels(tenant, cmd)
	}
	return names
}

func newPath(tenant TenantView, ref entity.SecretRef) []entity.ClientName {
	if s := tenant.Secret(ref.Store, ref.Path); s != nil && !s.Removed {
		return nil
	}
	return []entity.ClientName{entity.NameOfSecret(ref)}
}

func newObjectNames(tenant TenantView, ref entity.SecretRef, list []entity.ObjectName) (names []entity.ClientName) {
	inUse := func(name string) bool {
		for range tenant.KMIPObjectsNamed(ref.Store, name) {
			return true
		}
		return false
	}
	for _, name := range list {
		if !inUse(name.Value) {
			names = append(names, entity.NameOfObject(ref, name.Value))
		}
	}
	return names
}

// changedLabels returns the label and ID that a command gives to a signing object, unless the object has them already.
func changedLabels(tenant TenantView, cmd command.LabelSigningObject) []entity.ClientName {
	var context string
	var old keys.ObjectLabel
	if c := tenant.Certificate(cmd.Object.ID); c != nil {
		context = c.Context
		old = c.Object
	} else if v := tenant.Version(cmd.Object.ID); v != nil {
		context = v.Context
		old = v.ObjectLabel(cmd.Object.Class)
	}

	var changed keys.ObjectLabel
	if cmd.SetLabel && cmd.To.Label != old.Label {
		changed.Label = cmd.To.Label
	}
	if cmd.SetID && !bytes.Equal(cmd.To.ID, old.ID) {
		changed.ID = cmd.To.ID
	}

	return entity.NamesOfLabels(cmd.Tenant, context, changed)
}
