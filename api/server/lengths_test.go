package server_test

import (
	"slices"
	"testing"
	"time"

	"cryptoserve/api/apitest"
	"cryptoserve/api/server"
	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

// TestDeclaredLengthsOfEachRoute sends every string of every operation at its maxLength, and with one character more.
func TestDeclaredLengthsOfEachRoute(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()

	d := loadDocument(t)
	examples := operations()
	for _, op := range d.Operations() {
		if !op.HasBody {
			continue
		}

		schema, err := d.RequestSchema(op.Method, op.Path)
		if err != nil {
			t.Fatalf("%s: %v", op.ID, err)
		}
		cases, err := apitest.LengthCases(schema)
		if err != nil {
			t.Fatalf("%s: %v", op.ID, err)
		}

		if len(cases) > 0 {
			t.Run(op.ID, func(t *testing.T) { checkLengths(t, examples[op.ID], cases) })
		}
	}
}

func checkLengths(t *testing.T, op operation, cases []apitest.LengthCase) {
	t.Parallel()
	f := newFixture(t, func(c *server.Config) { c.Limits.BodyBytes = 1 << 20 }) // some strings can fill a body
	authenticate := op.setUp(f)
	method, path, _ := f.parse(op.request)

	for _, c := range cases {
		f.Clock.Advance(time.Second / 10) // anonymous rejections are recorded at this rate
		a := f.do(t, method, path, c.Body, authenticate)

		got := a.problem(t)
		want := []wire.ProblemField{{Field: c.Field, Detail: c.Detail}}
		if got.Code != "malformed-request" || !slices.Equal(got.Errors, want) {
			t.Errorf("%s: got %s %v, want malformed-request %v", c.Name, got.Code, got.Errors, want)
		}
	}
}
