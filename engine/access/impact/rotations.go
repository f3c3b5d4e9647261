package impact

import (
	"slices"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

func rotateContextEffects(f *Facts, c *entity.Context, use string) []Effect {
	rotation := command.RotateContext{Version: keys.Version{Tenant: c.Tenant, Context: c.Name}}
	return append([]Effect{effect("New data is encrypted with a new key version. Older versions can still decrypt "+
		"existing data. The context is granted to %s.", use)}, f.riskEffects(rotation)...)
}

func rotateKeyEffects(f *Facts, k *keys.NamedKey) []Effect {
	if k.Adopted {
		return []Effect{effect("The request will be rejected because the key is adopted. To rotate it, adopt " +
			"another key pair under the same name.")}
	}

	rotation := command.RotateKey{Version: keys.Version{Tenant: k.Tenant, Context: k.Context, KeyName: k.Name}}
	return slices.Concat([]Effect{effect("New operations use a new key version. Applications that store the public key " +
		"need the new one. Older versions can still verify and decrypt existing data.")},
		f.signingEffects(k), f.riskEffects(rotation))
}
