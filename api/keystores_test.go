package api_test

import (
	"context"
	"errors"

	"cryptoserve/engine"
)

const adoptKey = `POST /api/v1/key-adoptions {"name":"ca","context":"user-pii","algorithm":"ECDSA-P256",` +
	`"store":"pki","label":"ca","description":"issuing CA","reason":"why","tenant":"default"}`

var keyStoreOperations = map[string]operation{
	"listKeyStores": {request: "GET /api/v1/key-stores"},
	"discoverKeys":  {request: "GET /api/v1/key-stores/pki/keys"},
	"adoptKey":      {request: adoptKey, status: 202, extraFields: `"uri":"pkcs11:object=ca"`},
}

// keyPeers simulates members that share this node's key stores but do not list their HSM objects.
type keyPeers struct{ f *fixture }

func (p keyPeers) CheckKey(ctx context.Context, _ string, k engine.KeyCheck) (engine.KeyCheckResult, error) {
	return p.f.Engine.CheckLocalKey(ctx, k), nil
}

func (keyPeers) HSMKeys(context.Context, string) (engine.NodeHSMKeys, error) {
	return engine.NodeHSMKeys{}, errors.New("unreachable")
}
