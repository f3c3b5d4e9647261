package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/sha512"
	"encoding"
	"hash"
	"net/http"
	"slices"

	"cryptoserve/api/wire"
	"cryptoserve/engine/crypto/algs"
)

const (
	paddingPSS   = "pss"
	paddingPKCS1 = "pkcs1"
)

type hashFunction struct {
	mechanism uint64
	name      algs.Name
	size      int
	start     func() hash.Hash
	prefix    string // of a DigestInfo (RFC 8017 section 9.2)
}

// nistHash starts the AlgorithmIdentifier of a SHA-2 function.
const nistHash = "\x30\x0d\x06\x09\x60\x86\x48\x01\x65\x03\x04\x02"

var hashFunctions = []hashFunction{
	{ckmSHA256, algs.SHA256, 32, sha256.New, "\x30\x31" + nistHash + "\x01\x05\x00\x04\x20"},
	{ckmSHA384, algs.SHA384, 48, sha512.New384, "\x30\x41" + nistHash + "\x02\x05\x00\x04\x30"},
	{ckmSHA512, algs.SHA512, 64, sha512.New, "\x30\x51" + nistHash + "\x03\x05\x00\x04\x40"},
}

// mechanism is a signing mechanism, as in module/token.c.
type mechanism struct {
	kind, keyType uint64
	padding       string
	hash          algs.Name // empty if the mechanism does not hash
}

var mechanisms = []mechanism{
	{ckmRSA, ckkRSA, paddingPKCS1, ""},
	{ckmSHA256RSA, ckkRSA, paddingPKCS1, algs.SHA256},
	{ckmSHA384RSA, ckkRSA, paddingPKCS1, algs.SHA384},
	{ckmSHA512RSA, ckkRSA, paddingPKCS1, algs.SHA512},
	{ckmPSS, ckkRSA, paddingPSS, ""},
	{ckmSHA256PSS, ckkRSA, paddingPSS, algs.SHA256},
	{ckmSHA384PSS, ckkRSA, paddingPSS, algs.SHA384},
	{ckmSHA512PSS, ckkRSA, paddingPSS, algs.SHA512},
	{ckmECDSA, ckkEC, "", ""},
	{ckmSHA256ECDSA, ckkEC, "", algs.SHA256},
	{ckmSHA384ECDSA, ckkEC, "", algs.SHA384},
	{ckmSHA512ECDSA, ckkEC, "", algs.SHA512},
	{ckmEdDSA, ckkEdwards, "", ""},
}

// allowedMechanisms returns the mechanisms of a key. onlyHash is empty unless the key is restricted.
func (a *algorithm) allowedMechanisms(onlyHash string) (allowed []uint64) {
	for _, m := range mechanisms {
		hashAllowed := onlyHash == "" || m.hash == "" || string(m.hash) == onlyHash
		if m.keyType == a.keyType && hashAllowed && (a.padding == "" || a.padding == m.padding) {
			allowed = append(allowed, m.kind)
		}
	}
	return allowed
}

// input is the part of a signing operation that the library stores.
type input struct {
	hash        uint64 // the mechanism of the hash function, or 0 if only the data identifies it
	state, data []byte
}

func (d *decoder) input() input { return input{d.number(), d.bytes(), d.bytes()} }

// resume restores the hash state, and adds the data.
func (in input) resume() (hash.Hash, error) {
	i := slices.IndexFunc(hashFunctions, func(f hashFunction) bool { return f.mechanism == in.hash })
	if i < 0 {
		return nil, errMalformed
	}
	h := hashFunctions[i].start()
	if len(in.state) > 0 && h.(encoding.BinaryUnmarshaler).UnmarshalBinary(in.state) != nil {
		return nil, errMalformed
	}
	h.Write(in.data)
	return h, nil
}

// digest returns the hash state after a part of a long input.
func (r *request) digest(context.Context) ([]byte, error) {
	in := r.args.input()
	if err := r.args.end(); err != nil {
		return nil, err
	}
	h, err := in.resume()
	if err != nil {
		return nil, err
	}
	return h.(encoding.BinaryMarshaler).MarshalBinary()
}

// prehash returns the digest to sign, and the name of its hash function.
func (in input) prehash(m mechanism) (digest []byte, name string, _ error) {
	if m.hash != "" {
		h, err := in.resume()
		if err != nil {
			return nil, "", err
		}
		return h.Sum(nil), string(m.hash), nil
	}
	for _, f := range hashFunctions {
		digest, matches := in.data, in.hash == 0 || in.hash == f.mechanism
		if m.kind == ckmRSA {
			digest, matches = bytes.CutPrefix(in.data, []byte(f.prefix))
		}
		if matches && len(digest) == f.size {
			return digest, string(f.name), nil
		}
	}
	if m.kind == ckmRSA {
		return nil, "", failf(ckrDataInvalid, "CKM_RSA_PKCS signs only a DigestInfo with SHA-256, SHA-384 or SHA-512")
	}
	return nil, "", failf(ckrDataLenRange,
		"the input has %d bytes; it must be a SHA-256, SHA-384 or SHA-512 digest that matches the parameters",
		len(in.data))
}

var signCodes = statusCodes{
	http.StatusBadRequest: ckrDataInvalid, http.StatusForbidden: ckrFunctionRejected,
	http.StatusNotFound: ckrKeyHandleInvalid, http.StatusConflict: ckrKeyHandleInvalid,
	http.StatusRequestEntityTooLarge: ckrDataLenRange,
}

func (r *request) sign(ctx context.Context) ([]byte, error) {
	var req wire.SignRequest
	r.args.nested(func(reference *decoder) { req.Key, req.KeyID = reference.text(), reference.text() })
	kind, in := r.args.number(), r.args.input()
	i := slices.IndexFunc(mechanisms, func(m mechanism) bool { return m.kind == kind })
	if r.args.end() != nil || i < 0 {
		return nil, errMalformed
	}
	m := mechanisms[i]
	req.Message, req.Padding = in.data, m.padding
	if m.keyType == ckkEC {
		req.SignatureFormat = "raw"
	}
	if m.keyType != ckkEdwards {
		var err error
		if req.Message, req.Hash, err = in.prehash(m); err != nil {
			return nil, err
		}
		req.Prehashed = true
	}
	signed, err := r.api.Sign(ctx, req)
	if err != nil {
		return nil, signCodes.of(err)
	}
	if signed.KeyID != req.KeyID {
		return nil, failf(ckrKeyHandleInvalid, "the name %s now belongs to another key; search again", req.Key)
	}
	return signed.Signature, nil
}
