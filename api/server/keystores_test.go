package server_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"cryptoserve/engine/service/hsmkeys"
)

const adoptKey = `POST /api/v1/key-adoptions {"name":"ca","context":"user-pii","algorithm":"ECDSA-P256",` +
	`"store":"pki","label":"ca","description":"issuing CA","reason":"why","tenant":"default"}`

var keyStoreOperations = map[string]operation{
	"listKeyStores": {request: "GET /api/v1/key-stores"},
	"discoverKeys":  {request: "GET /api/v1/key-stores/pki/keys"},
	"adoptKey":      {request: adoptKey, status: 202, extraFields: `"uri":"pkcs11:object=ca"`},
}

// Many applications use a 20-byte hash as a key's ID, which makes the URI longer than the default string limit.
func TestAdoptKeyWithLongURI(t *testing.T) {
	t.Parallel()
	f, uri := newFixture(t), "pkcs11:id="+strings.Repeat("%AB", 20)+";object=ca"
	f.mustRun(`POST /api/v1/plan {"act":"key.adopt","target":"pki/`+uri+`"}`,
		strings.Replace(adoptKey, `"label":"ca"`, `"uri":"`+uri+`"`, 1))
}

// keyPeers simulates members that share this node's key stores but do not list their HSM objects.
type keyPeers struct{ f *fixture }

func (p keyPeers) CheckKey(ctx context.Context, _ string, k hsmkeys.KeyCheck) (hsmkeys.KeyCheckResult, error) {
	return p.f.Engine.HSMKeys.CheckLocalKey(ctx, k), nil
}

func (keyPeers) HSMKeys(context.Context, string) (hsmkeys.NodeHSMKeys, error) {
	return hsmkeys.NodeHSMKeys{}, errors.New("unreachable")
}
