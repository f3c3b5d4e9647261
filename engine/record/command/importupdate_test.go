package command

import (
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/stamp"
)

var fullSource = entity.ImportSource{Mount: "m", Name: "n"}

func fullSecretUpdate() Command {
	c := examples[150].(ImportSecret)
	c.Origin = &entity.SecretOrigin{Source: fullSource, CreatedAt: 5, Offset: 2, Labels: "l"}
	c.Seen = stamp.Stamp{History: 7, Count: 9}
	return c
}

func fullTransitUpdate() Command {
	c := examples[111].(AddTransitVersions)
	c.Update = &TransitUpdate{
		Seen: stamp.Stamp{History: 7, Count: 9}, MinEncryption: 3,
		Origin: &entity.KeyOrigin{Source: fullSource, MinEncryption: 2},
	}
	return c
}
