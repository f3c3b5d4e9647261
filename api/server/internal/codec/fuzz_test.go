package codec

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"encoding/json/v2"

	"cryptoserve/api/server/internal/problem"
	"cryptoserve/api/wire"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/encryption"
)

// referenceDecode is an independent decoder for encrypt requests. It uses the JSON library in strict mode and checks
// base64 by re-encoding it.
func referenceDecode(body []byte) (want wire.EncryptRequest, ok bool) {
	var in struct {
		Plaintext      *string `json:"plaintext"`
		Context        *string `json:"context"`
		AssociatedData *string `json:"associated_data"`
		Usage          *string `json:"usage"`
		Algorithm      *string `json:"algorithm"`
	}
	if json.Unmarshal(body, &in, json.RejectUnknownMembers(true)) != nil || in.Plaintext == nil || in.Context == nil {
		return want, false
	}
	decode := func(s *string) []byte {
		if s == nil {
			return nil
		}
		b, err := base64.StdEncoding.DecodeString(*s)
		ok = ok && err == nil && base64.StdEncoding.EncodeToString(b) == *s
		return b
	}
	str := func(s *string, limit int) string {
		if s == nil {
			return ""
		}
		ok = ok && utf8.RuneCountInString(*s) <= limit
		return *s
	}
	ok = true
	want = wire.EncryptRequest{
		Plaintext: decode(in.Plaintext), Context: str(in.Context, 128), AssociatedData: decode(in.AssociatedData),
		Usage: str(in.Usage, 64), Algorithm: str(in.Algorithm, 64),
	}
	return want, ok
}

// FuzzDecode compares a reused Decoder with referenceDecode.
func FuzzDecode(f *testing.F) {
	for _, seed := range []string{
		`{"plaintext":"aGVsbG8=","context":"user-pii"}`,
		`{"plaintext":"","context":"a","associated_data":"AA==","usage":"u","algorithm":"x"}`,
		`{"pl\u0061intext":"\/\/\/\/","context":"\u00e9"}`,
		`{"plaintext":"aGVs\nbG8=","context":"a"}`,
		"{ \"context\": \"a\" ,\n\"plaintext\" :\t\"" + strings.Repeat("QUJD", 40) + "QQ==\" }\r\n",
		`{"plaintext":"` + strings.Repeat("QUJD", 40) + "\n" + `QUI","context":"a"}`,
		`{"plaintext":"AB==","context":"a"}`,
		`{"plaintext":"","plaintext":"","context":"a"}`,
		`{"plaintext":null,"context":"a"}`,
		`{"plaintext":"","context":"a"} {}`,
		`{"plaintext":[[[]]],"context":"a"}`,
		`{"x":1}`, `[]`, `{`, ` `, ``, `{"plaintext":"\ud800","context":"a"}`,
	} {
		f.Add([]byte(seed))
	}
	var d Decoder
	f.Fuzz(func(t *testing.T, body []byte) {
		want, good := referenceDecode(body)
		err := d.DecodeFields(bytes.Clone(body), EncryptFields)
		defer d.Wipe()
		if (err == nil) != good {
			t.Fatalf("%q: %v, the reference says %v", body, err, good)
		}
		if err != nil {
			if fault.Of(err) != fault.Malformed {
				t.Fatalf("%q: got %v, want fault.Malformed", body, err)
			}
			return
		}
		v := &d.Values
		if !bytes.Equal(v[DataField].Bytes, want.Plaintext) || v[ContextField].Text != want.Context ||
			!bytes.Equal(v[AssociatedDataField].Bytes, want.AssociatedData) || v[UsageField].Text != want.Usage ||
			v[AlgorithmField].Text != want.Algorithm {
			t.Fatalf("%q was read as %+v", body, v)
		}
	})
}

// referenceDecodeBatch is like referenceDecode for a batch encrypt request.
func referenceDecodeBatch(body []byte) (want wire.BatchEncryptRequest, ok bool) {
	type item struct {
		Reference      *string `json:"reference"`
		ID             *string `json:"id"`
		Plaintext      *string `json:"plaintext"`
		AssociatedData *string `json:"associated_data"`
	}
	var in struct {
		Context   *string `json:"context"`
		Usage     *string `json:"usage"`
		Algorithm *string `json:"algorithm"`
		Items     *[]item `json:"items"`
	}
	var raw struct {
		Items []any `json:"items"`
	}
	if json.Unmarshal(body, &in, json.RejectUnknownMembers(true)) != nil || in.Context == nil || in.Items == nil ||
		json.Unmarshal(body, &raw) != nil || slices.Contains(raw.Items, nil) {
		return want, false
	}
	ok = true
	text := func(s *string, limit int) string {
		if s == nil {
			return ""
		}
		ok = ok && utf8.RuneCountInString(*s) <= limit
		return *s
	}
	decode := func(s *string) []byte {
		b, err := base64.StdEncoding.DecodeString(text(s, len(body)))
		ok = ok && err == nil && base64.StdEncoding.EncodeToString(b) == text(s, len(body))
		return b
	}
	want = wire.BatchEncryptRequest{Context: text(in.Context, 128), Usage: text(in.Usage, 64), Algorithm: text(in.Algorithm, 64)}
	for _, one := range *in.Items {
		ok = ok && one.Plaintext != nil && (one.ID == nil || one.Reference == nil)
		want.Items = append(want.Items, wire.BatchEncryptItem{
			Reference: text(one.Reference, 128), ID: text(one.ID, 128), Plaintext: decode(one.Plaintext), AssociatedData: decode(one.AssociatedData),
		})
	}
	return want, ok && len(want.Items) <= encryption.MaxBatch
}

// FuzzBatch compares a reused batch decoder, the wire type decoder and referenceDecodeBatch.
func FuzzBatch(f *testing.F) {
	for _, seed := range []string{
		`{"context":"a","items":[{"plaintext":"aGVsbG8="}]}`,
		`{"items":[{"plaintext":"","associated_data":"AA==","reference":"r"},{"plaintext":"AA=="}],"context":"a","usage":"u","algorithm":"x"}`,
		`{"context":"a","items":[{"plaintext":"","reference":"\u0000\ud83d\ude00\/"}]}`,
		`{"context":"a","items":[]}`, `{"context":"a","items":{}}`, `{"context":"a","items":[[]]}`, `{"context":"a","items":[{}]}`,
		`{"context":"a","items":[{"plaintext":"","id":"1"},{"plaintext":"","id":"1","reference":"2"}]}`,
		`{"context":"a","items":[{"plaintext":"","id":"1"},{"plaintext":"","reference":null}],"usage":null}`,
		`{"context":"a","items":[null]}`, `{"context":"a","items":[{"plaintext":null}]}`, `{"context":"a","items":[{"plaintext":"AB=="}]}`,
		`{"context":"a","items":[{"plaintext":"","plaintext":""}]}`, `{"context":"a","items":[],"items":[]}`, `{"context":"a"}`,
		`{"context":"a","items":[{"plaintext":""}`, `{"context":"a","items":[{"plaintext":""},]}`, `{"items":[{"plaintext":""} {}]}`,
		`{"context":"a","items":[` + strings.Repeat(`{"plaintext":""},`, 1000) + `{"plaintext":""}]}`,
	} {
		f.Add([]byte(seed))
	}
	var d, generic Decoder
	f.Fuzz(func(t *testing.T, body []byte) {
		want, good := referenceDecodeBatch(body)
		err := d.DecodeFields(bytes.Clone(body), BatchEncryptFields)
		defer d.Wipe()
		if (err == nil) != good {
			t.Fatalf("%q: %v, the reference says %v", body, err, good)
		}
		var wired wire.BatchEncryptRequest
		wireErr := generic.DecodeInto(bytes.Clone(body), &wired)
		defer generic.Wipe()
		if err != nil {
			if kind := fault.Of(err); kind != fault.Malformed && kind != fault.TooLarge {
				t.Fatalf("%q: got %v, want fault.Malformed or fault.TooLarge", body, err)
			}
			// The wire type decoder does not check for conflicting members.
			if wireErr == nil && fault.Of(err) == fault.Malformed && !strings.Contains(fmt.Sprint(problem.Of(err).Errors), "together") {
				t.Fatalf("%q: %v, and yet into takes it", body, err)
			}
			return
		}
		if wireErr != nil {
			t.Fatalf("%q: into says %v", body, wireErr)
		}
		v := &d.Values
		if v[BatchContext].Text != want.Context || v[BatchUsage].Text != want.Usage || v[BatchAlgorithm].Text != want.Algorithm ||
			len(d.Batch) != len(want.Items) || len(d.References) != len(want.Items) {
			t.Fatalf("%q was read as %+v with %d items", body, v, len(d.Batch))
		}
		for i, item := range want.Items {
			got := &d.Batch[i]
			if !bytes.Equal(got.Data, item.Plaintext) || !bytes.Equal(got.AssociatedData, item.AssociatedData) ||
				string(d.References[i].Text) != item.Reference+item.ID || (d.References[i].Member == "id") != (item.ID != "") {
				t.Fatalf("%q: item %d was read as %+v, %q", body, i, got, d.References[i])
			}
		}
		if !reflect.DeepEqual(normalizeBatch(wired), normalizeBatch(want)) {
			t.Fatalf("%q: into read %+v, want %+v", body, wired, want)
		}
	})
}

// normalizeBatch makes nil and empty slices compare equal.
func normalizeBatch(r wire.BatchEncryptRequest) wire.BatchEncryptRequest {
	list := make([]wire.BatchEncryptItem, 0, len(r.Items))
	for _, item := range r.Items {
		item.Plaintext, item.AssociatedData = append([]byte{}, item.Plaintext...), append([]byte{}, item.AssociatedData...)
		list = append(list, item)
	}
	r.Items = list
	return r
}

// FuzzAnswer checks that AppendQuoted produces JSON that decodes to the original strings.
func FuzzAnswer(f *testing.F) {
	f.Add("AES-256-GCM", "warning")
	f.Add(`"`, "\\\x00\u2028é")
	f.Fuzz(func(t *testing.T, algorithm, warning string) {
		out := AppendQuoted(AppendQuoted([]byte(`[`), algorithm), "")
		out = append(out[:len(out)-2], ',')
		out = append(AppendQuoted(out, warning), ']')
		var got [2]string
		if err := json.Unmarshal(out, &got); err != nil {
			t.Fatalf("%q: %v", out, err)
		}
		if want := [2]string{string([]rune(algorithm)), string([]rune(warning))}; got != want {
			t.Fatalf("%q became %q", want, got)
		}
	})
}
