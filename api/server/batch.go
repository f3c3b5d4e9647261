package server

import (
	"context"
	"strconv"

	"encoding/json/jsontext"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/server/internal/problem"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/usecase"
)

// frameOverhead is the typical number of bytes by which a ciphertext, including its header, is longer than its
// plaintext.
const frameOverhead = 320

func (s *Server) encryptBatch(x *exchange) error {
	return x.runBatch(codec.BatchEncryptFields, frameOverhead, s.config.Engine.Encryption.EncryptBatch,
		(*exchange).respondCiphertexts)
}

func (s *Server) decryptBatch(x *exchange) error {
	return x.runBatch(codec.BatchDecryptFields, 0, s.config.Engine.Encryption.DecryptBatch, (*exchange).respondPlaintexts)
}

func (s *Server) rewrapBatch(x *exchange) error {
	return x.runBatch(codec.BatchDecryptFields, 0, s.config.Engine.Encryption.RewrapBatch, (*exchange).respondCiphertexts)
}

// runBatch decodes a batch request, passes it to the "operate" callback and writes the response with the "resp"
// callback. overhead estimates how many bytes longer each result is than its input item.
func (x *exchange) runBatch(
	fields []codec.Field, overhead int,
	operate func(context.Context, *usecase.Call, *encryption.BatchRequest) (encryption.BatchResult, error),
	resp func(*exchange, *encryption.BatchResult),
) error {
	if err := x.decodeFields(fields); err != nil {
		return err
	}
	size := 0
	for i := range x.decoder.Batch {
		size += len(x.decoder.Batch[i].Data) + overhead
	}
	x.result = codec.Grow(x.result, size)
	v := &x.decoder.Values
	x.batch = encryption.BatchRequest{
		Context: v[codec.BatchContext].Text, Usage: v[codec.BatchUsage].Text, Algorithm: v[codec.BatchAlgorithm].Text,
		Items: x.decoder.Batch, Dst: x.result,
	}
	res, err := operate(x.r.Context(), &x.call, &x.batch)
	if err != nil {
		return err
	}
	x.result = res.Dst
	x.recordItems(&res)
	resp(x, &res)
	return nil
}

// respondCiphertexts writes a wire.BatchEncryptResponse. It builds the JSON by hand for speed; tests check that the
// output matches the wire type's encoding.
func (x *exchange) respondCiphertexts(res *encryption.BatchResult) {
	out := x.beginBatch(res)
	var same *encryption.BatchItemResult // tail holds this item's JSON suffix, which later items usually share
	var tail []byte
	var failure itemErrorCache
	for i := range res.Items {
		item := &res.Items[i]
		out = x.beginItem(out, item, i)
		if item.Err != nil {
			out = failure.append(out, item.Err)
			continue
		}
		out = append(out, `"ciphertext":"`...)
		out = codec.AppendBase64(out, item.Data)
		if same == nil || same.KeyID != item.KeyID || same.Algorithm != item.Algorithm || same.Format != item.Format {
			same, tail = item, appendItemSuffix(tail[:0], item)
		}
		out = append(out, tail...)
	}
	out = appendCounts(out, res)
	out = append(out, `,"warnings":`...)
	x.out = append(codec.AppendStrings(out, res.Warnings), '}')
}

// appendItemSuffix appends the JSON fields that follow the ciphertext in a batch response item: algorithm, key ID and
// format.
func appendItemSuffix(tail []byte, item *encryption.BatchItemResult) []byte {
	tail = append(tail, `","algorithm":`...)
	tail = codec.AppendQuoted(tail, item.Algorithm)
	tail = append(tail, `,"key_id":`...)
	tail = codec.AppendQuoted(tail, item.KeyID)
	tail = append(tail, `,"format":`...)
	tail = strconv.AppendInt(tail, int64(item.Format), 10)
	return append(tail, '}')
}

// respondPlaintexts writes a wire.BatchDecryptResponse.
func (x *exchange) respondPlaintexts(res *encryption.BatchResult) {
	out := x.beginBatch(res)
	var failure itemErrorCache
	for i := range res.Items {
		item := &res.Items[i]
		out = x.beginItem(out, item, i)
		if item.Err != nil {
			out = failure.append(out, item.Err)
			continue
		}
		out = append(out, `"plaintext":"`...)
		out = codec.AppendBase64(out, item.Data)
		out = append(out, `","key_id":`...)
		out = codec.AppendQuoted(out, item.KeyID)
		if item.Rewrap {
			out = append(out, `,"rewrap":true`...)
		}
		out = append(out, '}')
	}
	x.out = endPlaintexts(appendCounts(out, res), res.Warnings)
}

// itemOverhead is the number of buffer bytes reserved for each item of a batch response, in addition to the item's
// data, its caller-supplied reference and its error text.
const itemOverhead = 256

// maxEscapeBytes is the maximum length of one byte after JSON escaping.
const maxEscapeBytes = 6

// beginBatch writes the opening JSON of a batch response into a buffer that is usually large enough for the whole
// response.
func (x *exchange) beginBatch(res *encryption.BatchResult) []byte {
	size := responseOverhead
	for i := range res.Items {
		size += itemOverhead + codec.Base64.EncodedLen(len(res.Items[i].Data)) + len(x.decoder.References[i].Text)
	}
	return append(codec.Grow(x.out, size), `{"results":[`...)
}

// beginItem starts a response item. It grows the buffer with codec.Extend first, because a reallocation by append would
// leave plaintext in the old buffer.
func (x *exchange) beginItem(out []byte, item *encryption.BatchItemResult, i int) []byte {
	out = codec.Extend(out,
		itemOverhead+codec.Base64.EncodedLen(len(item.Data))+maxEscapeBytes*len(x.decoder.References[i].Text))
	if i > 0 {
		out = append(out, ',')
	}
	out = append(out, '{')
	if named := &x.decoder.References[i]; len(named.Text) > 0 {
		out = append(out, '"')
		out = append(out, named.Member...)
		out = append(out, `":`...)
		out, _ = jsontext.AppendQuote(out, named.Text)
		out = append(out, ',')
	}
	return out
}

// itemErrorCache holds the last item error and its JSON, because consecutive items usually fail for the same reason.
type itemErrorCache struct {
	err  *fault.Error
	text []byte
}

// append appends an item's error, with the same code and detail as a problem document, and closes the item.
func (f *itemErrorCache) append(out []byte, err error) []byte {
	e, ok := err.(*fault.Error) //nolint:errorlint // the cache requires the identical error value
	if !ok || e != f.err {
		p := problem.Of(err)
		f.err, f.text = e, append(f.text[:0], `"error":{"code":`...)
		f.text = append(codec.AppendQuoted(f.text, p.Code), `,"detail":`...)
		f.text = codec.AppendQuoted(f.text, p.Detail)
		if p.NextStep != "" {
			f.text = append(f.text, `,"next_step":`...)
			f.text = codec.AppendQuoted(f.text, p.NextStep)
		}
		f.text = append(f.text, "}}"...)
	}
	return append(codec.Extend(out, itemOverhead+len(f.text)), f.text...)
}

func appendCounts(out []byte, res *encryption.BatchResult) []byte {
	failed := res.Failed()
	out = append(out, `],"succeeded":`...)
	out = strconv.AppendInt(out, int64(len(res.Items)-failed), 10)
	out = append(out, `,"failed":`...)
	return strconv.AppendInt(out, int64(failed), 10)
}
