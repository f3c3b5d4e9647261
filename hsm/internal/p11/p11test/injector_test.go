package p11test

import (
	"errors"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/hsm/internal/p11"
	"cryptoserve/softhsm/softhsmtest"
)

func TestInjector(t *testing.T) {
	path, store := softhsmtest.New(t)
	softhsmtest.Setenv(t, store.Env())
	l, err := p11.Load(path, "")
	if err != nil {
		t.Fatal(err)
	}
	i := NewInjector(l)
	first, second := errors.New("first"), errors.New("second")
	hooks := 0
	i.Set("C_Initialize", Fault{Err: first, After: 1, Times: 2, Hook: func() { hooks++ }})
	want := []error{nil, first, first, pkcs11.Error(pkcs11.CKR_CRYPTOKI_ALREADY_INITIALIZED)}
	for n, w := range want {
		if err := i.Initialize(); !errors.Is(err, w) {
			t.Errorf("call %d: %v, want %v", n+1, err, w)
		}
	}
	if hooks != 2 || i.Calls("C_Initialize") != 4 {
		t.Errorf("%d hooks, %d calls", hooks, i.Calls("C_Initialize"))
	}
	i.Set("C_Finalize", Fault{Err: second})
	for range 3 {
		if err := i.Finalize(); !errors.Is(err, second) {
			t.Errorf("Finalize: got %v, want %v", err, second)
		}
	}
	i.Clear()
	if err := i.Finalize(); err != nil {
		t.Error(err)
	}
}
