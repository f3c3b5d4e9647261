package codec

import (
	"reflect"
	"slices"
	"testing"

	"cryptoserve/api/apitest"
	"cryptoserve/api/server/internal/problem"
	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

// TestDeclaredLengths compares both ways of decoding with the OpenAPI schemas. Package server tests each route.
func TestDeclaredLengths(t *testing.T) {
	testenv.Slow(t)
	document, err := apitest.Load()
	if err != nil {
		t.Fatal(err)
	}

	var d Decoder
	check := func(name string, decode func([]byte) error) {
		schema, err := document.Schema(name)
		if err != nil {
			t.Fatal(err)
		}
		cases, err := apitest.LengthCases(schema)
		if err != nil || len(cases) == 0 {
			t.Fatalf("%s has no cases: %v", name, err)
		}

		for _, c := range cases {
			got := problem.Of(decode([]byte(c.Body))).Errors
			d.Wipe()
			if want := []wire.ProblemField{{Field: c.Field, Detail: c.Detail}}; !slices.Equal(got, want) {
				t.Errorf("%s: %s: got %v, want %v", name, c.Name, got, want)
			}
		}
	}

	schemas := document.SchemaNames()
	for request := range maxLengths {
		if slices.Contains(schemas, request.Name()) { // an inline schema is tested with its parent
			check(request.Name(), func(body []byte) error { return d.DecodeInto(body, reflect.New(request).Interface()) })
		}
	}

	for name, fields := range map[string][]Field{
		"EncryptRequest": EncryptFields, "BatchEncryptRequest": BatchEncryptFields,
		"DecryptRequest": DecryptFields, "BatchDecryptRequest": BatchDecryptFields,
	} {
		check(name, func(body []byte) error { return d.DecodeFields(body, fields) })
	}
}
