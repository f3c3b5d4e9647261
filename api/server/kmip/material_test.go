package kmip_test

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/x509"
	"math/big"
	"slices"
	"testing"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"
	"github.com/ovh/kmip-go/ttlv"
)

func p256() *kmip.TemplateAttribute {
	return with(attr("Cryptographic Algorithm", kmip.CryptographicAlgorithmECDSA),
		attr("Cryptographic Domain Parameters", kmip.CryptographicDomainParameters{RecommendedCurve: kmip.RecommendedCurveP_256}))
}

func TestKeyFormats(t *testing.T) {
	c := newClient(t, kmip.V1_4)
	id := c.create()
	transparent := c.get(id, kmip.KeyFormatTypeTransparentSymmetricKey)
	if raw := must(c.get(id, 0).SymmetricKey()); len(raw) != 32 || !bytes.Equal(must(transparent.SymmetricKey()), raw) {
		t.Error("the transparent key differs from the raw key")
	}
	c.fails(&payloads.GetRequestPayload{UniqueIdentifier: id, KeyFormatType: kmip.KeyFormatTypePKCS_8},
		kmip.ResultReasonKeyFormatTypeNotSupported, "use Raw")
	c.fails(registration(transparent.Object, attr("Cryptographic Length", int32(128))), kmip.ResultReasonInvalidField, "match")

	pair := do[payloads.CreateKeyPairResponsePayload](c, &payloads.CreateKeyPairRequestPayload{CommonTemplateAttribute: p256()})
	sec1, public := c.get(pair.PrivateKeyUniqueIdentifier, kmip.KeyFormatTypeECPrivateKey), c.get(pair.PublicKeyUniqueIdentifier, 0)
	key := must(sec1.EcdsaPrivateKey())
	if key.Params().BitSize != 256 || !key.PublicKey.Equal(must(public.EcdsaPublicKey())) {
		t.Error("the keys are not a P-256 key pair")
	}
	c.fails(&payloads.GetRequestPayload{UniqueIdentifier: pair.PrivateKeyUniqueIdentifier, KeyFormatType: kmip.KeyFormatTypeX_509},
		kmip.ResultReasonKeyFormatTypeNotSupported, "use PKCS_8")

	fields := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der := must(x509.CreateCertificate(rand.Reader, fields, fields, key.Public(), key))
	for _, object := range []kmip.Object{
		transparent.Object, sec1.Object, public.Object, password("secret"), template(attr("x-a", "b")),
		&kmip.OpaqueObject{OpaqueDataType: 0x80000000, OpaqueDataValue: []byte("blob")},
		&kmip.Certificate{CertificateType: kmip.CertificateTypeX_509, CertificateValue: der},
	} {
		id = c.register(object)
		if !bytes.Equal(ttlv.MarshalTTLV(c.get(id, 0).Object), ttlv.MarshalTTLV(object)) {
			t.Errorf("Get does not return the registered %T", object)
		}
	}
	c.has(id, attr("Certificate Type", kmip.CertificateTypeX_509), attr("Certificate Length", int32(len(der))))
}

func TestRestrictedKeys(t *testing.T) {
	c := newClient(t, kmip.V1_4)
	sensitive := &payloads.GetRequestPayload{UniqueIdentifier: c.create(attr("Sensitive", true))}
	c.fails(sensitive, kmip.ResultReasonSensitive, "")
	c.fails(&payloads.GetRequestPayload{UniqueIdentifier: c.create(attr("Extractable", false))}, kmip.ResultReasonNotExtractable, "")
	c.version = kmip.V1_3
	c.fails(sensitive, kmip.ResultReasonPermissionDenied, "")
}

func TestGCM(t *testing.T) {
	c := newClient(t, kmip.V1_4)
	id := c.create(attr("Activation Date", c.Clock.Now()),
		attr("Cryptographic Parameters", kmip.CryptographicParameters{BlockCipherMode: kmip.BlockCipherModeGCM}))
	gcm := must(cipher.NewGCMWithRandomNonce(must(aes.NewCipher(must(c.get(id, 0).SymmetricKey())))))
	for version, tagSize := range map[kmip.ProtocolVersion]int{kmip.V1_2: 0, kmip.V1_4: 16} {
		c.version = version
		out := do[payloads.EncryptResponsePayload](c, &payloads.EncryptRequestPayload{UniqueIdentifier: id, Data: []byte("text")})
		plain, err := gcm.Open(nil, nil, slices.Concat(out.IVCounterNonce, out.Data, out.AuthenticatedEncryptionTag), nil)
		request := &payloads.DecryptRequestPayload{
			UniqueIdentifier: id, Data: out.Data, IVCounterNonce: out.IVCounterNonce, AuthenticatedEncryptionTag: out.AuthenticatedEncryptionTag,
		}
		if string(plain) != "text" || len(out.AuthenticatedEncryptionTag) != tagSize ||
			string(do[payloads.DecryptResponsePayload](c, request).Data) != "text" {
			t.Errorf("KMIP %s: %+v: %v", version, out, err)
		}
		request.Data[0]++
		c.fails(request, kmip.ResultReasonCryptographicFailure, "decryption failed")
	}
	c.version = kmip.V1_4
	c.fails(&payloads.EncryptRequestPayload{UniqueIdentifier: id, InitIndicator: new(true)}, kmip.ResultReasonFeatureNotSupported, "multi-part")
	c.fails(&payloads.EncryptRequestPayload{
		UniqueIdentifier: id, CryptographicParameters: &kmip.CryptographicParameters{BlockCipherMode: kmip.BlockCipherModeECB},
	}, kmip.ResultReasonFeatureNotSupported, "ECB")
	c.fails(&payloads.EncryptRequestPayload{UniqueIdentifier: c.create(attr("Activation Date", c.Clock.Now()))},
		kmip.ResultReasonMissingData, "Cryptographic Parameters")
}
