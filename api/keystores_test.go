package api_test

const adoptKey = `POST /api/v1/key-adoptions {"name":"ca","context":"user-pii","algorithm":"ECDSA-P256",` +
	`"store":"pki","label":"ca","description":"issuing CA","reason":"why","tenant":"default"}`

var keyStoreOperations = map[string]operation{
	"listKeyStores": {request: "GET /api/v1/key-stores"},
	"discoverKeys":  {request: "GET /api/v1/key-stores/pki/keys"},
	"adoptKey":      {request: adoptKey, status: 201, extraFields: `"uri":"pkcs11:object=ca"`},
}
