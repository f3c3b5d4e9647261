package api

import (
	"context"
	"strconv"

	"github.com/go-json-experiment/json/jsontext"

	"cryptoserve/engine"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

// maxReferenceBytes is the maximum length of the caller's reference for a batch item.
const maxReferenceBytes = 128

// The fields of a batch and of an item, and their places. The shapes are wire.BatchEncryptRequest and
// wire.BatchDecryptRequest.
const (
	batchItems = iota
	batchContext
	batchUsage
	batchAlgorithm

	itemData           = 0
	itemAssociatedData = 1
	itemReference      = 2
	itemID             = 3
)

// itemName is what a caller calls an item, and under which member: clients of the public original call it id.
type itemName struct {
	member string
	text   []byte
}

func itemFields(data string) []field {
	return []field{
		itemData:           {name: data, kind: binary, required: true},
		itemAssociatedData: {name: "associated_data", kind: binary},
		itemReference:      {name: "reference", kind: hidden, max: maxReferenceBytes},
		itemID:             {name: "id", kind: hidden, max: maxReferenceBytes},
	}
}

var (
	batchEncryptFields = []field{
		batchItems:     {name: "items", kind: items, required: true, item: itemFields("plaintext")},
		batchContext:   {name: "context", kind: text, required: true, max: directory.ContextNameMax},
		batchUsage:     {name: "usage", kind: text, max: longestName},
		batchAlgorithm: {name: "algorithm", kind: text, max: longestName},
	}
	batchDecryptFields = []field{
		batchItems:   {name: "items", kind: items, required: true, item: itemFields("ciphertext")},
		batchContext: {name: "context", kind: text, required: true, max: directory.ContextNameMax},
	}
)

var errBatchTooLarge = &fault.Error{
	Kind: fault.TooLarge, Op: "api.batch", Detail: "the batch has more than " + strconv.Itoa(engine.MaxBatch) + " items",
	Fields: []fault.Field{{Name: "items", Detail: "at most " + strconv.Itoa(engine.MaxBatch) + " are taken at once"}},
}

// items reads the items of a batch into d.batch and d.references.
func (d *decoder) items(f *field) error {
	if err := d.want('[', f.name, "a list"); err != nil {
		return err
	}
	if _, err := d.json.ReadToken(); err != nil {
		return syntaxError(err)
	}
	d.batch, d.references = d.batch[:0], d.references[:0]
	for d.json.PeekKind() != ']' {
		if len(d.batch) == engine.MaxBatch {
			return errBatchTooLarge
		}
		if d.json.PeekKind() != '{' {
			return d.want('{', f.name+"["+strconv.Itoa(len(d.batch))+"]", "an object")
		}
		var values [maxFields]value
		if err := d.members(f.item, &values); err != nil {
			return prefixFields(f.name+"["+strconv.Itoa(len(d.batch))+"]", err)
		}
		if !d.item(f, &values) {
			return prefixFields(f.name+"["+strconv.Itoa(len(d.batch))+"]", malformedField("id", "cannot be used together with reference"))
		}
	}
	if _, err := d.json.ReadToken(); err != nil {
		return syntaxError(err)
	}
	return nil
}

// item takes an item of a batch. It returns false for one with two names.
func (d *decoder) item(f *field, values *[maxFields]value) bool {
	named := itemReference
	if values[itemID].present {
		named = itemID
	}
	if named == itemID && values[itemReference].present {
		return false
	}
	d.batch = append(d.batch, engine.BatchItem{Data: values[itemData].bytes, AssociatedData: values[itemAssociatedData].bytes})
	d.references = append(d.references, itemName{f.item[named].name, values[named].bytes})
	return true
}

// frameOverhead is what a frame is usually longer than its plaintext.
const frameOverhead = 320

func (s *Server) encryptBatch(x *exchange) error {
	return x.runBatch(batchEncryptFields, frameOverhead, s.config.Engine.EncryptBatch, (*exchange).respondCiphertexts)
}

func (s *Server) decryptBatch(x *exchange) error {
	return x.runBatch(batchDecryptFields, 0, s.config.Engine.DecryptBatch, (*exchange).respondPlaintexts)
}

func (s *Server) rewrapBatch(x *exchange) error {
	return x.runBatch(batchDecryptFields, 0, s.config.Engine.RewrapBatch, (*exchange).respondCiphertexts)
}

// runBatch reads a batch, has an operation done on it and appends the answer. overhead is what a result is longer than its
// item.
func (x *exchange) runBatch(
	fields []field, overhead int,
	operate func(context.Context, *usecase.Call, *engine.BatchRequest) (engine.BatchResult, error),
	resp func(*exchange, *engine.BatchResult),
) error {
	if err := x.decoder.object(x.body, fields); err != nil {
		return err
	}
	size := 0
	for i := range x.decoder.batch {
		size += len(x.decoder.batch[i].Data) + overhead
	}
	x.result = grow(x.result, size)
	v := &x.decoder.values
	x.batch = engine.BatchRequest{
		Context: v[batchContext].text, Usage: v[batchUsage].text, Algorithm: v[batchAlgorithm].text,
		Items: x.decoder.batch, Dst: x.result,
	}
	res, err := operate(x.r.Context(), &x.call, &x.batch)
	if err != nil {
		return err
	}
	x.result = res.Dst
	resp(x, &res)
	return nil
}

// respondCiphertexts writes a wire.BatchEncryptResponse. Like all answers with data it is made by hand, and tests hold
// it equal to what its wire type encodes to.
func (x *exchange) respondCiphertexts(res *engine.BatchResult) {
	out := x.beginBatch(res)
	var same *engine.BatchItemResult // an item whose answer ended with tail; the next one usually ends so too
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
		out = appendBase64(out, item.Data)
		if same == nil || same.KeyID != item.KeyID || same.Algorithm != item.Algorithm || same.Format != item.Format {
			same, tail = item, appendItemSuffix(tail[:0], item)
		}
		out = append(out, tail...)
	}
	out = appendCounts(out, res)
	out = append(out, `,"warnings":`...)
	x.out = append(appendTexts(out, res.Warnings), '}')
}

// appendItemSuffix appends the members that follow the ciphertext of a batch item.
func appendItemSuffix(tail []byte, item *engine.BatchItemResult) []byte {
	tail = append(tail, `","algorithm":`...)
	tail = appendQuoted(tail, item.Algorithm)
	tail = append(tail, `,"key_id":`...)
	tail = appendQuoted(tail, item.KeyID)
	tail = append(tail, `,"format":`...)
	tail = strconv.AppendInt(tail, int64(item.Format), 10)
	return append(tail, '}')
}

// respondPlaintexts writes a wire.BatchDecryptResponse.
func (x *exchange) respondPlaintexts(res *engine.BatchResult) {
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
		out = appendBase64(out, item.Data)
		out = append(out, `","key_id":`...)
		out = appendQuoted(out, item.KeyID)
		if item.Rewrap {
			out = append(out, `,"rewrap":true`...)
		}
		out = append(out, '}')
	}
	x.out = append(appendCounts(out, res), '}')
}

// itemOverhead is room for all of an item in an answer but its data, its reference and the text of its error.
const itemOverhead = 256

// maxEscapeBytes is the maximum length of one byte after JSON escaping.
const maxEscapeBytes = 6

// beginBatch makes room for the answer, so that it is seldom moved.
func (x *exchange) beginBatch(res *engine.BatchResult) []byte {
	size := responseOverhead
	for i := range res.Items {
		size += itemOverhead + standard.EncodedLen(len(res.Items[i].Data)) + len(x.decoder.references[i].text)
	}
	return append(grow(x.out, size), `{"results":[`...)
}

// beginItem makes sure of the room for an item, so that no plaintext is left behind where an answer moved away from, and
// begins it.
func (x *exchange) beginItem(out []byte, item *engine.BatchItemResult, i int) []byte {
	out = extend(out, itemOverhead+standard.EncodedLen(len(item.Data))+maxEscapeBytes*len(x.decoder.references[i].text))
	if i > 0 {
		out = append(out, ',')
	}
	out = append(out, '{')
	if named := &x.decoder.references[i]; len(named.text) > 0 {
		out = append(out, '"')
		out = append(out, named.member...)
		out = append(out, `":`...)
		out, _ = jsontext.AppendQuote(out, named.text)
		out = append(out, ',')
	}
	return out
}

// itemErrorCache holds the last item error and its JSON, because consecutive items usually fail for the same reason.
type itemErrorCache struct {
	err  *fault.Error
	text []byte
}

// append appends why an item failed, as a problem would tell it, and ends the item.
func (f *itemErrorCache) append(out []byte, err error) []byte {
	e, ok := err.(*fault.Error) //nolint:errorlint // only the very same error has the same text for sure
	if !ok || e != f.err {
		p := problemOf(err)
		f.err, f.text = e, append(f.text[:0], `"error":{"code":`...)
		f.text = append(appendQuoted(f.text, p.Code), `,"detail":`...)
		f.text = append(appendQuoted(f.text, p.Detail), "}}"...)
	}
	return append(extend(out, itemOverhead+len(f.text)), f.text...)
}

func appendCounts(out []byte, res *engine.BatchResult) []byte {
	failed := res.Failed()
	out = append(out, `],"succeeded":`...)
	out = strconv.AppendInt(out, int64(len(res.Items)-failed), 10)
	out = append(out, `,"failed":`...)
	return strconv.AppendInt(out, int64(failed), 10)
}
