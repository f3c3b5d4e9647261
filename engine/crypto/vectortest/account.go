package vectortest

import (
	"encoding/json"
	"fmt"
	"sync"
	"testing"
)

// Mark prefixes the log line in which a test reports its results as JSON.
const Mark = "VECTORS "

// Line holds the reported results for one algorithm and source.
type Line struct {
	Algorithm string         `json:"algorithm"`
	Source    string         `json:"source"`
	Cases     int            `json:"cases"` // total number of cases, whether passed, failed or skipped
	Passed    int            `json:"passed"`
	Accepted  int            `json:"accepted"` // passed cases with valid input; the rest were correctly rejected
	LeftOut   map[string]int `json:"left_out,omitempty"`
}

// Account counts test cases for one algorithm and source. It is safe for concurrent use.
type Account struct {
	t    testing.TB
	mu   sync.Mutex
	line Line
}

// New returns an Account that logs its results when the test finishes. The test fails if no case passed.
func New(t testing.TB, algorithm, source string) *Account {
	t.Helper()
	a := &Account{t: t, line: Line{Algorithm: algorithm, Source: source, LeftOut: map[string]int{}}}
	t.Cleanup(func() {
		t.Helper()
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.line.Passed == 0 {
			t.Errorf("no case of %s from %s passed", algorithm, source)
		}
		text, err := json.Marshal(a.line)
		if err != nil {
			t.Error(err)
		}
		t.Logf("%s%s", Mark, text)
	})
	return a
}

// Check records the outcome of one test vector. The "valid" argument is true if the vector's input should be accepted,
// and err is the result of the code under test.
func (a *Account) Check(id any, valid bool, err error) {
	a.t.Helper()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.line.Cases++
	switch {
	case valid && err != nil:
		a.t.Errorf("%s from %s, case %v: valid input was rejected: %v", a.line.Algorithm, a.line.Source, id, err)
	case !valid && err == nil:
		a.t.Errorf("%s from %s, case %v: invalid input was accepted", a.line.Algorithm, a.line.Source, id)
	default:
		a.line.Passed++
		if valid {
			a.line.Accepted++
		}
	}
}

// LeaveOut records a skipped case and the reason.
func (a *Account) LeaveOut(reason string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.line.Cases++
	a.line.LeftOut[reason]++
}

// Differ returns an error if got differs from want. The error omits the values.
func Differ[T comparable](what string, got, want T) error {
	if got == want {
		return nil
	}
	return fmt.Errorf("%s differs", what)
}
