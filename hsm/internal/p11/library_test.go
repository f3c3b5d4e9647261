package p11

import (
	"errors"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/softhsm/softhsmtest"
)

// closedModule loads SoftHSM2 with an empty store.
func closedModule(tb testing.TB) (path string, l *Library) {
	tb.Helper()
	path, store := softhsmtest.New(tb)
	softhsmtest.Setenv(tb, store.Env())
	l, err := Load(path, "")
	if err != nil {
		tb.Fatal(err)
	}
	return path, l
}

func TestLoadIsOncePerLibrary(t *testing.T) {
	path, l := closedModule(t)
	again, err := Load(path, "")
	if err != nil || again != l {
		t.Errorf("another Library for the same file: %v", err)
	}
}

func TestInitializeOnce(t *testing.T) {
	_, l := closedModule(t)
	if err := l.Finalize(); !errors.Is(err, notInitialized) {
		t.Errorf("Finalize before Initialize: %v", err)
	}
	for range 2 {
		if err := l.Initialize(); err != nil {
			t.Fatal(err)
		}
		if err := l.Initialize(); !errors.Is(err, initialized) {
			t.Errorf("second Initialize: %v", err)
		}
		if err := l.Finalize(); err != nil {
			t.Fatal(err)
		}
	}
}

const (
	notInitialized = pkcs11.Error(pkcs11.CKR_CRYPTOKI_NOT_INITIALIZED)
	initialized    = pkcs11.Error(pkcs11.CKR_CRYPTOKI_ALREADY_INITIALIZED)
)

func TestEmptyBlobIsRefusedBeforeTheModule(t *testing.T) {
	_, l := closedModule(t)
	if _, err := l.UnwrapKey(0, Mechanism{}, 0, nil, nil); !errors.Is(err, pkcs11.Error(pkcs11.CKR_WRAPPED_KEY_LEN_RANGE)) {
		t.Errorf("UnwrapKey: got %v, want CKR_WRAPPED_KEY_LEN_RANGE", err)
	}
}
