// Package softhsmtest provides an isolated SoftHSM2 store for each test.
package softhsmtest

import (
	"strings"
	"testing"

	"cryptoserve/softhsm"
)

// New returns the path of the SoftHSM2 module and an empty store, and fails the test if SoftHSM2 is not installed. Pass
// store.Env() to the process that loads the module, usually through hsm.Config.Env. Parallel tests may call New. The
// module must be finalized before the test ends: register that with tb.Cleanup after New.
func New(tb testing.TB) (library string, store *softhsm.Store) {
	tb.Helper()
	library, err := softhsm.Library()
	if err != nil {
		tb.Fatal(err)
	}
	store, err = softhsm.Create(tb.TempDir())
	if err != nil {
		tb.Fatal(err)
	}
	return library, store
}

// Setenv adds env, the result of Store.Env, to the environment of this process until the test ends. Use it to load the
// module in process, or to imitate an operator who sets SOFTHSM2_CONF. The test cannot be parallel.
func Setenv(tb testing.TB, env []string) {
	tb.Helper()
	for _, variable := range env {
		key, value, _ := strings.Cut(variable, "=")
		tb.Setenv(key, value)
	}
}
