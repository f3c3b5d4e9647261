package vault

import (
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/service/transit"
)

// hashes maps Vault's names of hash functions to the appliance's.
var hashes = map[string]algs.Name{
	"": "", // the key's default, which is SHA-256 for a transit key

	"none": algs.NoHash, "sha1": algs.SHA1,
	"sha2-224": algs.SHA224, "sha2-256": algs.SHA256, "sha2-384": algs.SHA384, "sha2-512": algs.SHA512,
	"sha3-224": algs.SHA3_224, "sha3-256": algs.SHA3_256, "sha3-384": algs.SHA3_384, "sha3-512": algs.SHA3_512,
}

// Vault has these members in every result of a batch, even where they mean nothing.
const (
	zeroVersion = `"key_version":0`
	zeroValid   = `"valid":false`
)

// hashName returns the hash function that the path names, or else the first of the fields that is set.
func (r *Request) hashName(fields ...string) algs.Name {
	field, name := fields[0], strings.TrimSuffix(r.Path, "/")
	for i := 0; name == "" && i < len(fields); i++ {
		field, name = fields[i], r.Body.Text(fields[i])
	}
	if _, ok := hashes[name]; !ok {
		r.Body.Fail(field, "must be sha1, or sha2-N or sha3-N with N of 224, 256, 384 or 512")
	}
	return hashes[name]
}

// signOptions reads the fields that sign and verify share, and that apply to a whole batch.
func (r *Request) signOptions() transit.SignRequest {
	f := &r.Body
	in := transit.SignRequest{
		Key: r.Name, Hash: r.hashName("hash_algorithm", "algorithm"), Prehashed: f.Bool("prehashed"),
		HasSignatureContext: hasSignatureContext(f),
	}
	switch f.Text("signature_algorithm") {
	case "":
	case "pss":
		in.Padding = signature.PaddingPSS
	case "pkcs1v15":
		in.Padding = signature.PaddingPKCS1
	default:
		in.UnknownPadding = true
	}
	switch f.Text("marshaling_algorithm") {
	case "", "asn1":
	case "jws":
		in.JWS = true
	default:
		f.Fail("marshaling_algorithm", "must be asn1 or jws")
	}
	if in.Hash == algs.NoHash && (!in.Prehashed || in.Padding != signature.PaddingPKCS1) {
		f.Fail("hash_algorithm", "can be none only with prehashed and the signature_algorithm pkcs1v15")
	}
	return in
}

// saltBytes returns salt_length as a value of transit.SignRequest.SaltBytes.
func saltBytes(f *Fields) int {
	text := strings.ToLower(f.Text("salt_length"))
	switch n, isNumber := parseInt(text); {
	case f.Err() != nil:
		return transit.SaltInvalid
	case isNumber, text == "", text == "auto":
		return n
	case text == "hash", text == "-1":
		return transit.SaltOfHash
	default:
		return transit.SaltInvalid
	}
}

func hasSignatureContext(f *Fields) bool {
	probe := Fields{parser: f.parser, members: f.members}
	probe.Reject("signature_context", "")
	return probe.Err() != nil
}

// readSignInput completes the options with the fields of a single request or a batch item.
func (r *Request) readSignInput(f *Fields, in transit.SignRequest) transit.SignRequest {
	if f == &r.Body {
		in.Input = f.Bytes("input")
	} else {
		in.Input = f.requiredBytes("input")
	}
	// Only a derived key uses the context. It rejects an invalid one as missing.
	lenient := Fields{parser: f.parser, members: f.members}
	in.Context, in.HasSignatureContext = lenient.Bytes("context"), in.HasSignatureContext || hasSignatureContext(f)
	return in
}

func (a *Adapter) sign(r *Request) error {
	options, publicMember := r.signOptions(), "public_key"
	options.Version = r.Body.version("key_version")
	options.SaltBytes = saltBytes(&r.Body)
	if options.SaltBytes == transit.SaltInvalid && options.Padding != signature.PaddingPKCS1 {
		r.Body.Fail("salt_length", "must be auto, hash or a number of bytes")
	}
	if r.isBatch() {
		publicMember = "publickey"
	}
	var res transit.Result
	read := func(f *Fields) transit.SignRequest { return r.readSignInput(f, options) }
	return each(a, r, rbac.Sign, zeroVersion, read, func(in transit.SignRequest) (_ encryption.BatchItemResult, _ []string, err error) {
		res, err = a.Engine.Transit.Sign(r.Context(), r.Call, &in)
		return encryption.BatchItemResult{Data: res.Data}, res.Warnings, err
	}, func(*encryption.BatchItemResult) {
		r.writeToken("signature", res.Data)
		r.writeVersion(res.Version)
		if res.Public != nil {
			r.writeBase64(publicMember, res.Public)
		}
	})
}

// verification is the input of a verification. Exactly one of signature and hmac is set.
type verification struct {
	signed          transit.SignRequest
	signature, hmac []byte
}

func readVerification(f *Fields, signed transit.SignRequest) verification {
	f.Reject("cmac", "use hmac")
	v := verification{signed: signed}
	switch hasSignature, hasHMAC := len(f.scalar("signature", "a string")) > 0, len(f.scalar("hmac", "a string")) > 0; {
	case hasSignature == hasHMAC:
		f.Fail("signature", "or hmac is required, but not both")
	case hasHMAC:
		v.hmac = f.token("hmac")
	default:
		v.signature = f.token("signature")
	}
	return v
}

func (a *Adapter) verify(r *Request) error {
	options := r.signOptions()
	// An invalid salt_length must not fail the HMACs and signatures that have no salt.
	options.SaltBytes = saltBytes(&Fields{parser: r.Body.parser, members: r.Body.members})
	mac := transit.HMACRequest{Key: r.Name, Hash: r.hashName("algorithm", "hash_algorithm")}
	var res keyops.VerifyResult
	read := func(f *Fields) verification { return readVerification(f, r.readSignInput(f, options)) }
	return each(a, r, rbac.Verify, zeroValid, read, func(v verification) (_ encryption.BatchItemResult, _ []string, err error) {
		if mac.Input = v.signed.Input; v.hmac != nil {
			res, err = a.Engine.Transit.VerifyHMAC(r.Context(), r.Call, &mac, v.hmac)
		} else {
			res, err = a.Engine.Transit.Verify(r.Context(), r.Call, &v.signed, v.signature)
		}
		return encryption.BatchItemResult{}, res.Warnings, err
	}, func(*encryption.BatchItemResult) { r.writeValid(res.Valid) })
}

var errBatchCanceled = fault.New(fault.Unavailable, "vault.batch", "the request was canceled or timed out")

// each serves an operation that the engine has no batch form of. It calls "run" and then "write" for the request or for
// each item of its batch. Every item counts against the rate limits like a request.
func each[T any](
	a *Adapter, r *Request, action rbac.Action, zero string, read func(*Fields) T,
	run func(T) (encryption.BatchItemResult, []string, error), write func(*encryption.BatchItemResult),
) error {
	if r.isBatch() {
		admitted := true // package server has admitted the first item
		return runBatch(r, 1, zero, read, func(items []T) (encryption.BatchResult, error) {
			if r.Context().Err() != nil {
				return encryption.BatchResult{}, errBatchCanceled
			}
			if !admitted {
				if err := a.Engine.Admission.Admit(r.Call, action); err != nil {
					return encryption.BatchResult{}, err
				}
			}
			admitted = false
			return oneResult(run(items[0]))
		}, write)
	}
	in := read(&r.Body)
	if err := r.Body.Err(); err != nil {
		return err
	}
	res, warnings, err := run(in)
	if err != nil {
		return err
	}
	r.beginData(len(res.Data))
	write(&res)
	r.endData(warnings)
	return nil
}

func (a *Adapter) hmac(r *Request) error {
	in := transit.HMACRequest{
		Key: r.Name, Hash: r.hashName("algorithm", "hash_algorithm"), Version: r.Body.version("key_version"),
	}
	read := func(f *Fields) []byte { return f.requiredBytes("input") }
	write := func(res *encryption.BatchItemResult) { r.writeToken("hmac", res.Data) }
	if r.isBatch() {
		return runBatch(r, encryption.MaxBatch, zeroValid, read, func(inputs [][]byte) (encryption.BatchResult, error) {
			return a.Engine.Transit.HMACBatch(r.Context(), r.Call, &in, inputs)
		}, func(res *encryption.BatchItemResult) {
			r.write(zeroValid)
			write(res)
		})
	}
	return each(a, r, rbac.MAC, zeroValid, read, func(input []byte) (encryption.BatchItemResult, []string, error) {
		in.Input = input
		res, err := a.Engine.Transit.HMAC(r.Context(), r.Call, &in)
		return encryption.BatchItemResult{Data: res.Data}, res.Warnings, err
	}, write)
}
