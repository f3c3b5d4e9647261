package kmip

import (
	"cmp"
	"context"
	"crypto"
	"slices"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/kmipobjects"
)

var errStreaming = unsupported("multi-part operations are not supported; send all data in one request")

// cipherResponse is the response payload of Encrypt and Decrypt. Unlike the library's, it keeps empty data.
type cipherResponse struct {
	UniqueIdentifier           string
	Data                       []byte
	IVCounterNonce             []byte `ttlv:",omitempty"`
	AuthenticatedEncryptionTag []byte `ttlv:",omitempty"`
}

func encrypt(ctx context.Context, r *request, p *payloads.EncryptRequestPayload) (any, error) {
	in := kmipobjects.Message{Data: r.secret(p.Data), IV: p.IVCounterNonce, AAD: p.AuthenticatedEncryptionAdditionalData}
	if multiPart(p.CorrelationValue, p.InitIndicator, p.FinalIndicator) {
		return nil, errStreaming
	}
	id, err := objectID(ctx, p.UniqueIdentifier)
	if err != nil {
		return nil, err
	}
	out, err := r.engine.KMIP.EncryptWithObject(ctx, r.call, id, cipherFor(p.CryptographicParameters, in.IV), in)
	if err != nil {
		return nil, err
	}
	response := &cipherResponse{UniqueIdentifier: id, Data: out.Data, AuthenticatedEncryptionTag: out.Tag}
	if len(in.IV) == 0 {
		response.IVCounterNonce = out.IV
	}
	if !atLeast(r.version, kmip.V1_4) { // earlier versions have no field for the tag
		response.Data, response.AuthenticatedEncryptionTag = slices.Concat(out.Data, out.Tag), nil
	}
	return response, nil
}

func decrypt(ctx context.Context, r *request, p *payloads.DecryptRequestPayload) (any, error) {
	in := kmipobjects.Message{
		Data: p.Data, IV: p.IVCounterNonce, AAD: p.AuthenticatedEncryptionAdditionalData, Tag: p.AuthenticatedEncryptionTag,
	}
	if multiPart(p.CorrelationValue, p.InitIndicator, p.FinalIndicator) {
		return nil, errStreaming
	}
	id, err := objectID(ctx, p.UniqueIdentifier)
	if err != nil {
		return nil, err
	}
	out, err := r.engine.KMIP.DecryptWithObject(ctx, r.call, id, cipherFor(p.CryptographicParameters, in.IV), in)
	return &cipherResponse{UniqueIdentifier: id, Data: r.secret(out.Data)}, err
}

func multiPart(correlation []byte, first, last *bool) bool {
	return len(correlation) > 0 || (first != nil && *first) != (last != nil && *last)
}

// cipherFor returns a function that chooses the cipher for a key. If the request has no parameters, it uses the key's
// Cryptographic Parameters attribute.
func cipherFor(given *kmip.CryptographicParameters, iv []byte) func(kmipobjects.Object) (kmipobjects.Cipher, error) {
	return func(o kmipobjects.Object) (kmipobjects.Cipher, error) {
		p, stored := firstStored(o.KMIPObject, kmip.AttributeNameCryptographicParameters).(kmip.CryptographicParameters)
		switch {
		case given != nil:
			p = *given
		case !stored:
			return kmipobjects.Cipher{}, failure(fault.Malformed, kmip.ResultReasonMissingData,
				"neither the request nor the key has Cryptographic Parameters; specify a Block Cipher Mode or Padding Method")
		}
		if differ(entity.ObjectAlgorithm(p.CryptographicAlgorithm), o.Algorithm) {
			return kmipobjects.Cipher{}, invalidField("the Cryptographic Algorithm in the parameters differs from that of the key")
		}
		if o.Type == entity.ObjectSymmetricKey {
			return blockCipher(&p, iv)
		}
		return oaepCipher(&p)
	}
}

func blockCipher(p *kmip.CryptographicParameters, iv []byte) (c kmipobjects.Cipher, err error) {
	ivBits := 0 // of a generated IV
	switch p.BlockCipherMode {
	case kmip.BlockCipherModeGCM:
		c.Mode, c.TagBytes, ivBits = kmipobjects.ModeGCM, int(p.TagLength), 96
	case kmip.BlockCipherModeCBC:
		c.Mode, ivBits = kmipobjects.ModeCBC, 128
	default:
		return c, unsupported("the Block Cipher Mode %s is not supported; use GCM or CBC", enumName(p.BlockCipherMode))
	}
	// The IV Length is in bits, but some clients send bytes.
	if length := int(p.IVLength); len(iv) == 0 && length != 0 && length != ivBits && length != ivBits/8 {
		return c, unsupported("a generated IV has %d bits in this mode; omit the IV Length", ivBits)
	}
	switch p.PaddingMethod {
	case 0, kmip.PaddingMethodNone:
		c.Padding = kmipobjects.PadNone
	case kmip.PaddingMethodPKCS5:
		c.Padding = kmipobjects.PadPKCS5
	case kmip.PaddingMethodANSIX9_23:
		c.Padding = kmipobjects.PadX923
	default:
		return c, unsupported("the Padding Method %s is not supported; use None, PKCS5 or ANSI X9.23", enumName(p.PaddingMethod))
	}
	return c, nil
}

var hashes = map[kmip.HashingAlgorithm]crypto.Hash{
	kmip.HashingAlgorithmSHA_1: crypto.SHA1, kmip.HashingAlgorithmSHA_224: crypto.SHA224,
	kmip.HashingAlgorithmSHA_256: crypto.SHA256, kmip.HashingAlgorithmSHA_384: crypto.SHA384,
	kmip.HashingAlgorithmSHA_512: crypto.SHA512,
}

func oaepCipher(p *kmip.CryptographicParameters) (kmipobjects.Cipher, error) {
	c := kmipobjects.Cipher{
		Mode: kmipobjects.ModeOAEP, Label: p.PSource,
		Hash: hashes[p.HashingAlgorithm], MaskHash: hashes[cmp.Or(p.MaskGeneratorHashingAlgorithm, p.HashingAlgorithm)],
	}
	if p.PaddingMethod != kmip.PaddingMethodOAEP || c.Hash == 0 || c.MaskHash == 0 || p.MaskGenerator > kmip.MaskGeneratorMGF1 {
		return c, unsupported("the Cryptographic Parameters are not supported for this object; use a symmetric key, or an " +
			"RSA key with OAEP padding and a SHA-2 Hashing Algorithm")
	}
	return c, nil
}
