package server_test

import (
	"encoding/base64"

	"cryptoserve/api/client"
	"cryptoserve/api/manifest"
	"cryptoserve/api/wire"
)

// export returns the tenant's manifest. It adds the client keys, which an export omits but a pipeline may declare.
func (w *credentialWorld) export() []byte {
	m, _, err := manifest.Export(w.tb.Context(), w.pipeline())
	w.Check(err)

	for i := range m.Applications {
		declared := &m.Applications[i]
		for _, k := range w.tenant().ApplicationsNamed(declared.Name)[0].ClientKeys {
			key := wire.NewClientKey{Name: k.Name, PublicKey: base64.StdEncoding.EncodeToString(k.PublicKey)}
			declared.ClientKeys = append(declared.ClientKeys, key)
		}
	}
	return m.YAML()
}

// applyManifest applies a manifest without forcing.
func (w *credentialWorld) applyManifest(text []byte) {
	file, err := manifest.Parse(manifest.Source{Data: text})
	w.Check(err)

	plan, err := manifest.NewPlan(w.tb.Context(), w.pipeline(), file, "")
	w.Check(err)
	w.Check(plan.Apply(w.tb.Context(), func(*manifest.Change) {}))
}

// pipeline returns a client with the one session that every revocation of the matrix spares.
func (w *credentialWorld) pipeline() *client.Client { return w.sdkClient(sessionToken(alice)) }
