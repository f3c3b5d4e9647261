package kmip_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
)

// These tests are modeled on published requests of products that were not available for testing.

func TestModelOfVCenter(t *testing.T) {
	c := newClient(t, kmip.V1_1)
	c.succeeds(&payloads.DiscoverVersionsRequestPayload{},
		&payloads.QueryRequestPayload{QueryFunction: []kmip.QueryFunction{kmip.QueryFunctionServerInformation}})
	id := c.create()
	if got := c.attributes(id, "x-Product_Version"); len(got) != 0 {
		t.Errorf("a new key has %v", got)
	}
	version, vendor := attr("x-Product_Version", "8.0.3"), attr("x-Vendor", "VMware, Inc.")
	c.succeeds(add(id, version), add(id, vendor), add(id, attr("x-Product", "VMware vSphere")))
	c.get(id, 0) // before the activation
	c.succeeds(&payloads.ActivateRequestPayload{UniqueIdentifier: id})
	c.has(id, version, vendor, attr("State", kmip.StateActive))
}

func TestModelOfVeeam(t *testing.T) {
	c := newClient(t, kmip.V1_4)
	c.locate(named("job"))
	pair := do[payloads.CreateKeyPairResponsePayload](c, &payloads.CreateKeyPairRequestPayload{
		CommonTemplateAttribute: with(named("job"),
			attr("Cryptographic Algorithm", kmip.CryptographicAlgorithmRSA), attr("Cryptographic Length", int32(2048))),
		PrivateKeyTemplateAttribute: with(attr("Cryptographic Usage Mask", kmip.CryptographicUsageDecrypt)),
		PublicKeyTemplateAttribute:  with(attr("Cryptographic Usage Mask", kmip.CryptographicUsageEncrypt)),
	})
	private, public := pair.PrivateKeyUniqueIdentifier, pair.PublicKeyUniqueIdentifier
	c.succeeds(&payloads.ActivateRequestPayload{UniqueIdentifier: private}, &payloads.ActivateRequestPayload{UniqueIdentifier: public})
	c.has(public, attr("Link", kmip.Link{LinkType: kmip.LinkTypePrivateKeyLink, LinkedObjectIdentifier: private}))
	for _, formats := range [][2]kmip.KeyFormatType{{0, 0}, {kmip.KeyFormatTypePKCS_8, kmip.KeyFormatTypeX_509}} {
		got := c.get(public, formats[1])
		if !must(c.get(private, formats[0]).RsaPrivateKey()).PublicKey.Equal(must(got.RsaPublicKey())) ||
			len(got.Object.(*kmip.PublicKey).KeyBlock.GetAttributes()) != 0 {
			t.Errorf("formats %v: the keys do not match, or the Key Value has attributes", formats)
		}
	}

	// Veeam encrypts locally. Other clients have the server use the key pair.
	oaep := &kmip.CryptographicParameters{PaddingMethod: kmip.PaddingMethodOAEP, HashingAlgorithm: kmip.HashingAlgorithmSHA_256}
	out := do[payloads.EncryptResponsePayload](c,
		&payloads.EncryptRequestPayload{UniqueIdentifier: public, CryptographicParameters: oaep, Data: []byte("key")})
	back := do[payloads.DecryptResponsePayload](c,
		&payloads.DecryptRequestPayload{UniqueIdentifier: private, CryptographicParameters: oaep, Data: out.Data})
	if string(back.Data) != "key" {
		t.Errorf("decrypted %q", back.Data)
	}
}

func TestModelOfSynology(t *testing.T) {
	c := newClient(t, kmip.V1_2)
	c.succeeds(&payloads.QueryRequestPayload{QueryFunction: []kmip.QueryFunction{1, 2, 3, 4, 5, 6}})
	policy, volume := attr("Operation Policy Name", "default"), named("volume")
	id := c.register(password("passphrase"),
		attr("Cryptographic Usage Mask", kmip.CryptographicUsageVerify), policy, named(strings.Repeat("5a", 64)))
	if echoed := do[payloads.ModifyAttributeResponsePayload](c, modify(id, volume)).Attribute; echoed != volume {
		t.Errorf("ModifyAttribute returned %v", echoed)
	}
	c.succeeds(&payloads.LocateRequestPayload{Attribute: []kmip.Attribute{volume}}, &payloads.ActivateRequestPayload{},
		&payloads.GetAttributeListRequestPayload{})
	c.has(id, policy, volume, attr("State", kmip.StateActive))
}

// TestModelOfPercona covers Percona's MySQL keyring and pg_tde, which share a client library.
func TestModelOfPercona(t *testing.T) {
	c := newClient(t, kmip.V1_0)
	material, group := bytes.Repeat([]byte{7}, 32), attr("Object Group", "mysql")
	key := &kmip.SymmetricKey{KeyBlock: keyBlock(kmip.KeyFormatTypeRaw, material)}
	key.KeyBlock.CryptographicAlgorithm, key.KeyBlock.CryptographicLength = kmip.CryptographicAlgorithmAES, 256
	key.KeyBlock.KeyCompressionType = kmip.KeyCompressionTypeECPublicKeyTypeUncompressed
	id := c.register(key, aesAttributes(named("master-1"), group).Attribute...)
	c.register(password("other"), group)
	found := c.locate(attr("Object Type", kmip.ObjectTypeSymmetricKey), group)
	if !slices.Equal(found, []string{id}) || !bytes.Equal(must(c.get(id, 0).SymmetricKey()), material) {
		t.Errorf("located %v, or got another key", found)
	}
	c.has(id, named("master-1"))
	c.succeeds(&payloads.ActivateRequestPayload{UniqueIdentifier: id}, &payloads.RevokeRequestPayload{
		UniqueIdentifier: id, RevocationReason: kmip.RevocationReason{RevocationReasonCode: kmip.RevocationReasonCodeCessationOfOperation},
	}, &payloads.DestroyRequestPayload{UniqueIdentifier: id})
	c.fails(&payloads.GetRequestPayload{UniqueIdentifier: id}, kmip.ResultReasonItemNotFound, "destroyed")
	c.has(id, attr("State", kmip.StateDestroyed))
}

func TestModelOfEDB(t *testing.T) {
	c := newClient(t, kmip.V1_2)
	id, dataKey := c.create(attr("Activation Date", c.Clock.Now())), bytes.Repeat([]byte{7}, 32)
	cbc := &kmip.CryptographicParameters{
		BlockCipherMode: kmip.BlockCipherModeCBC, PaddingMethod: kmip.PaddingMethodPKCS5,
		CryptographicAlgorithm: kmip.CryptographicAlgorithmAES, RandomIV: new(true),
	}
	out := do[payloads.EncryptResponsePayload](c,
		&payloads.EncryptRequestPayload{UniqueIdentifier: id, CryptographicParameters: cbc, Data: dataKey})
	back := do[payloads.DecryptResponsePayload](c, &payloads.DecryptRequestPayload{
		UniqueIdentifier: id, CryptographicParameters: cbc, Data: out.Data, IVCounterNonce: out.IVCounterNonce,
	})
	if len(out.Data) != 48 || len(out.IVCounterNonce) != 16 || !bytes.Equal(back.Data, dataKey) {
		t.Errorf("encrypted to %+v, and decrypted to %x", out, back.Data)
	}
}
