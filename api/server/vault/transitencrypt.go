package vault

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/server/internal/problem"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/transit"
	"cryptoserve/engine/usecase"
)

// resultOverhead is the typical number of bytes that a ciphertext needs in addition to its encoded plaintext.
const resultOverhead = 320

// cipherOperation describes encrypt, decrypt or rewrap.
type cipherOperation struct {
	single func(*transit.Service, context.Context, *usecase.Call, *transit.Request) (transit.Result, error)
	batch  func(*transit.Service, context.Context, *usecase.Call, *transit.BatchRequest) (encryption.BatchResult, error)
	// fromPlaintext is set for encrypt, and toPlaintext for decrypt.
	fromPlaintext, toPlaintext bool
}

var (
	encryptOperation = cipherOperation{(*transit.Service).Encrypt, (*transit.Service).EncryptBatch, true, false}
	decryptOperation = cipherOperation{(*transit.Service).Decrypt, (*transit.Service).DecryptBatch, false, true}
	rewrapOperation  = cipherOperation{(*transit.Service).Rewrap, (*transit.Service).RewrapBatch, false, false}
)

func (a *Adapter) encrypt(r *Request) error { return a.cipher(r, &encryptOperation) }
func (a *Adapter) decrypt(r *Request) error { return a.cipher(r, &decryptOperation) }
func (a *Adapter) rewrap(r *Request) error  { return a.cipher(r, &rewrapOperation) }

// readParameters reads the fields that a single request and a batch item share, except the data.
func readParameters(f *Fields) transit.Item {
	f.Reject("nonce", "the appliance generates every nonce")
	return transit.Item{
		Context: f.Bytes("context"), AssociatedData: f.Bytes("associated_data"), Version: f.version("key_version"),
	}
}

// checkPadding rejects PKCS#1 v1.5 encryption. Whether such a ciphertext decrypts is a padding oracle, with which a caller
// that may only decrypt or rewrap could forge signatures.
func checkPadding(f *Fields, rewrap bool) {
	names := []string{"padding_scheme", "encrypt_padding_scheme", "decrypt_padding_scheme"}
	if !rewrap {
		names = names[:1]
	}
	for _, name := range names {
		if scheme := f.Text(name); scheme != "" && scheme != "oaep" {
			f.Fail(name, "is not supported with this value: RSA keys encrypt only with oaep")
		}
	}
}

func (op *cipherOperation) readItem(f *Fields) transit.Item {
	if op.toPlaintext { // the ciphertext holds its version and nonce
		return transit.Item{Data: f.token("ciphertext"), Context: f.Bytes("context"), AssociatedData: f.Bytes("associated_data")}
	}
	item := readParameters(f)
	if op.fromPlaintext {
		item.Data = f.requiredBytes("plaintext")
	} else {
		item.Data = f.token("ciphertext")
	}
	return item
}

func (op *cipherOperation) writeResult(r *Request, data []byte, version uint32) {
	if op.toPlaintext {
		r.writeBase64("plaintext", data)
		return
	}
	r.writeToken("ciphertext", data)
	r.writeVersion(version)
}

// resultBytes estimates the size of the result for n bytes of input.
func (op *cipherOperation) resultBytes(n int) int {
	switch {
	case op.toPlaintext:
		return n
	case op.fromPlaintext:
		n = codec.Base64.EncodedLen(n)
	}
	return n + resultOverhead
}

func (a *Adapter) cipher(r *Request, op *cipherOperation) error {
	checkPadding(&r.Body, op == &rewrapOperation)
	if r.isBatch() {
		return a.cipherBatch(r, op)
	}
	item := op.readItem(&r.Body)
	if err := r.Body.Err(); err != nil {
		return err
	}
	r.result = codec.Grow(r.result, op.resultBytes(len(item.Data)))
	r.transit = transit.Request{
		Key: r.Name, Data: item.Data, Context: item.Context, AssociatedData: item.AssociatedData, Version: item.Version,
		Dst: r.result, Input: r.largeInput(),
	}
	res, err := op.single(a.Engine.Transit, r.Context(), r.Call, &r.transit)
	if op.fromPlaintext && errors.Is(err, transit.ErrNoKey) {
		if err = a.createOnFirstUse(r, len(item.Context) > 0); err == nil {
			res, err = op.single(a.Engine.Transit, r.Context(), r.Call, &r.transit)
		}
	}
	if err != nil {
		return err
	}
	r.result = res.Data
	size := len(res.Data)
	if op.toPlaintext {
		size = codec.Base64.EncodedLen(size)
	}
	r.beginData(size)
	op.writeResult(r, res.Data, res.Version)
	r.endData(res.Warnings)
	return nil
}

func (a *Adapter) cipherBatch(r *Request, op *cipherOperation) error {
	r.Body.Reject("associated_data", "with batch_input, set it in each item")
	version := readParameters(&r.Body).Version
	partial := r.Body.Int("partial_failure_response_code")
	if partial != 0 && (partial < 200 || partial > 599 || partial == http.StatusNoContent || partial == http.StatusNotModified) {
		r.Warn("partial_failure_response_code was ignored; use an HTTP status from 200 to 599 that allows a body")
		partial = 0
	}
	read := func(f *Fields) transit.Item {
		item := op.readItem(f)
		if item.Version == 0 && !op.toPlaintext {
			item.Version = version
		}
		return item
	}
	run := func(items []transit.Item) (encryption.BatchResult, error) {
		size := 0
		for i := range items {
			size += op.resultBytes(len(items[i].Data))
		}
		clear(r.result)
		r.result = codec.Grow(r.result, size)
		in := &transit.BatchRequest{Key: r.Name, Items: items, Dst: r.result}
		res, err := op.batch(a.Engine.Transit, r.Context(), r.Call, in)
		if op.fromPlaintext && errors.Is(err, transit.ErrNoKey) {
			derived := slices.ContainsFunc(items, func(i transit.Item) bool { return len(i.Context) > 0 })
			if err = a.createOnFirstUse(r, derived); err == nil {
				res, err = op.batch(a.Engine.Transit, r.Context(), r.Call, in)
			}
		}
		if err == nil {
			r.result = res.Dst
		}
		return res, err
	}
	write := func(res *encryption.BatchItemResult) { op.writeResult(r, res.Data, res.Version) }
	zero := ""
	if op.toPlaintext {
		zero = `"plaintext":""`
	}
	if err := runBatch(r, encryption.MaxBatch, zero, read, run, write); err != nil {
		return err
	}
	switch failed := len(r.Failures); {
	case failed == 0, op == &rewrapOperation:
	case partial != 0 && failed < len(r.parser.items):
		r.Status = partial
	default:
		r.Status = http.StatusBadRequest
	}
	return nil
}

// createOnFirstUse creates the key that an encrypt request names. If another request has just created it, the engine
// returns that key.
func (a *Adapter) createOnFirstUse(r *Request, derived bool) error {
	r.nextCall()
	spec := transit.KeySpec{
		Name: r.Name, Type: entity.TransitType(r.Body.Text("type")), Derived: derived,
		Convergent: r.Body.Bool("convergent_encryption"), OnFirstUse: true,
	}
	if spec.Type != "" && !spec.Type.Symmetric() && !strings.HasPrefix(string(spec.Type), "rsa-") {
		r.Body.Fail("type", "must be an AES, ChaCha20 or RSA type for a key that is created on first use")
	}
	if err := r.Body.Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), a.KeyTimeout)
	defer cancel()
	info, err := a.Engine.Transit.CreateKey(ctx, r.Call, spec)
	if fault.Of(err) == fault.Forbidden {
		// The caller may use the name, so this is an attempt to use an unknown key.
		return WithStatus(http.StatusBadRequest, fault.Wrap(fault.Forbidden, "vault.encrypt",
			"the key does not exist and cannot be created: "+problem.Of(err).Detail, err))
	} else if err != nil {
		return err
	}
	r.Warn(info.Warnings...)
	r.nextCall()
	return nil
}

func (a *Adapter) dataKey(r *Request, plaintext bool) error {
	checkPadding(&r.Body, false)
	item, bits := readParameters(&r.Body), r.Body.Int("bits")
	if err := r.Body.Err(); err != nil {
		return err
	}
	key, wrapped, err := a.Engine.Transit.DataKey(r.Context(), r.Call, &transit.Request{
		Key: r.Name, Context: item.Context, AssociatedData: item.AssociatedData, Version: item.Version,
	}, bits, plaintext)
	if err != nil {
		return err
	}
	defer clear(key)
	r.beginData(len(wrapped.Data) + 2*len(key))
	encryptOperation.writeResult(r, wrapped.Data, wrapped.Version)
	if plaintext {
		r.writeBase64("plaintext", key)
	}
	r.endData(wrapped.Warnings)
	return nil
}
