package server

import (
	"strconv"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/wire"
	"cryptoserve/engine/service/encryption"
)

// responseOverhead is the number of extra buffer bytes reserved for the metadata in a response or ciphertext, so that
// the buffer does not have to be reallocated.
const responseOverhead = 1 << 10

// Encrypt, decrypt and batch responses are encoded manually because they are the hot path: base64 is written directly
// into the output buffer. Tests check that the output matches the encoding of the wire types.

func (s *Server) encrypt(x *exchange) error {
	if err := x.decodeFields(codec.EncryptFields); err != nil {
		return err
	}

	fields := &x.decoder.Values
	x.result = codec.Grow(x.result, len(fields[codec.DataField].Bytes)+responseOverhead)
	x.encrypt = encryption.EncryptRequest{
		Context:        fields[codec.ContextField].Text,
		Plaintext:      fields[codec.DataField].Bytes,
		AssociatedData: fields[codec.AssociatedDataField].Bytes,
		Algorithm:      fields[codec.AlgorithmField].Text,
		Usage:          fields[codec.UsageField].Text,
		Dst:            x.result,
		Input:          x.largeInput(),
	}

	result, err := s.config.Engine.Encryption.Encrypt(x.r.Context(), &x.call, &x.encrypt)
	if err != nil {
		return err
	}

	x.respondCiphertext(&result)
	return nil
}

// largeInput returns the owner of the decoded request if its buffer is worth releasing early, and nil otherwise.
func (x *exchange) largeInput() encryption.Wiper {
	if len(x.decoder.Values[codec.DataField].Bytes) <= codec.MaxRetainedBytes {
		return nil
	}
	return &x.decoder
}

// respondCiphertext writes a wire.EncryptResponse.
func (x *exchange) respondCiphertext(result *encryption.EncryptResult) {
	x.result = result.Ciphertext

	out := codec.Grow(x.out, codec.Base64.EncodedLen(len(result.Ciphertext))+responseOverhead)
	out = append(out, `{"ciphertext":"`...)
	out = codec.AppendBase64(out, result.Ciphertext)
	out = append(out, `","algorithm":`...)
	out = codec.AppendQuoted(out, result.Algorithm)
	out = append(out, `,"key_id":`...)
	out = codec.AppendQuoted(out, result.KeyID)
	out = append(out, `,"format":`...)
	out = strconv.AppendInt(out, int64(result.Format), 10)
	out = append(out, `,"warnings":`...)
	x.out = append(codec.AppendStrings(out, result.Warnings), '}')
}

// rewrap re-encrypts a ciphertext under the active key version. It takes a decrypt request and returns an encrypt
// response.
func (s *Server) rewrap(x *exchange) error {
	if err := x.decodeFields(codec.DecryptFields); err != nil {
		return err
	}
	v := &x.decoder.Values
	x.result = codec.Grow(x.result, len(v[codec.DataField].Bytes)+responseOverhead)
	res, err := s.config.Engine.Encryption.Rewrap(x.r.Context(), &x.call, &encryption.RewrapRequest{
		Context: v[codec.ContextField].Text, Ciphertext: v[codec.DataField].Bytes,
		AssociatedData: v[codec.AssociatedDataField].Bytes, Dst: x.result,
	})
	if err != nil {
		return err
	}
	x.respondCiphertext(&res)
	return nil
}

func (s *Server) dataKey(x *exchange) error { return x.dataKey(true) }

func (s *Server) dataKeyWrapped(x *exchange) error { return x.dataKey(false) }

func (x *exchange) dataKey(plaintext bool) error {
	var in wire.DataKeyRequest
	if err := x.decoder.DecodeInto(x.body, &in); err != nil {
		return err
	}
	res, err := x.server.config.Engine.Encryption.DataKey(x.r.Context(), &x.call, &encryption.DataKeyRequest{
		Context: in.Context, AssociatedData: in.AssociatedData, Bytes: in.Bytes,
	}, plaintext)
	if err != nil {
		return err
	}
	m := x.newObjectWriter(len(res.Plaintext) + len(res.Wrapped.Ciphertext))
	if plaintext {
		m.Secret("plaintext", res.Plaintext)
	}
	m.Binary("ciphertext", res.Wrapped.Ciphertext)
	m.Text("algorithm", res.Wrapped.Algorithm)
	m.Text("key_id", res.Wrapped.KeyID)
	m.Number("format", res.Wrapped.Format)
	m.Warnings(res.Wrapped.Warnings)
	x.out = m.End()
	return nil
}

func (s *Server) decrypt(x *exchange) error {
	if err := x.decodeFields(codec.DecryptFields); err != nil {
		return err
	}
	v := &x.decoder.Values
	x.result = codec.Grow(x.result, len(v[codec.DataField].Bytes))
	x.decrypt = encryption.DecryptRequest{
		Context:        v[codec.ContextField].Text,
		Ciphertext:     v[codec.DataField].Bytes,
		AssociatedData: v[codec.AssociatedDataField].Bytes,
		Dst:            x.result,
		Input:          x.largeInput(),
	}
	res, err := s.config.Engine.Encryption.Decrypt(x.r.Context(), &x.call, &x.decrypt)
	if err != nil {
		return err
	}
	x.result = res.Plaintext
	out := codec.Grow(x.out, codec.Base64.EncodedLen(len(res.Plaintext))+responseOverhead)
	out = append(out, `{"plaintext":"`...)
	out = codec.AppendBase64(out, res.Plaintext)
	out = append(out, `","key_id":`...)
	out = codec.AppendQuoted(out, res.KeyID)
	out = append(out, `,"rewrap":`...)
	out = strconv.AppendBool(out, res.Rewrap)
	x.out = endPlaintexts(out, res.Warnings)
	return nil
}

// endPlaintexts adds any warnings to a decrypt response and closes it. It grows the buffer with codec.Extend, because a
// reallocation by append would leave plaintext in the old buffer.
func endPlaintexts(out []byte, warnings []string) []byte {
	if len(warnings) > 0 {
		member := codec.AppendStrings([]byte(`,"warnings":`), warnings)
		out = append(codec.Extend(out, len(member)+responseOverhead), member...)
	}
	return append(out, '}')
}
