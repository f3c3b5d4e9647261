package hsm

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
)

// Every return code defined by PKCS#11 v2.40 must appear in ckrTable under its standard name.
func TestEveryCKRHasARow(t *testing.T) {
	rows := 0
	for code := pkcs11.Error(1); code < 0x1000; code++ {
		_, name, named := strings.Cut(code.Error(), "CKR_")
		row, ok := ckrTable[code]
		if ok {
			rows++
		}
		if named && (!ok || row.name != "CKR_"+name) {
			t.Errorf("code 0x%X is CKR_%s, its row says %q", uint(code), name, row.name)
		}
	}
	if rows != len(ckrTable) {
		t.Errorf("%d of %d rows are for codes below 0x1000", rows, len(ckrTable))
	}
}

func TestEveryCKRBecomesAFault(t *testing.T) {
	for code, row := range ckrTable {
		t.Run(row.name, func(t *testing.T) {
			if !strings.HasPrefix(row.name, "CKR_") || row.class == classNone || row.kind == fault.Unknown {
				t.Fatalf("incomplete row %+v", row)
			}
			// Errors caused by the HSM rather than by the request must be retryable.
			if row.class != classRequest && row.kind != fault.HSMUnavailable {
				t.Errorf("class %d has kind %v", row.class, row.kind)
			}
			err := toFault("op", fmt.Errorf("wrapped: %w", code))
			if fault.Of(err) != row.kind || !errors.Is(err, code) || !strings.Contains(err.Error(), row.name) {
				t.Errorf("described as %v", err)
			}
			var f *fault.Error
			if !errors.As(err, &f) || f.Detail == "" || strings.Contains(f.Detail, "CKR_") {
				t.Errorf("the caller reads %q", f.Detail)
			}
		})
	}
}

func TestDescribe(t *testing.T) {
	plain := errors.New("plain")
	known := fault.New(fault.Conflict, "op", "detail")
	if toFault("op", nil) != nil {
		t.Error("no error became one")
	}
	var same *fault.Error
	if !errors.As(toFault("op", known), &same) || same != known {
		t.Error("a fault was wrapped again")
	}
	if err := toFault("op", plain); fault.Of(err) != fault.Internal || !errors.Is(err, plain) {
		t.Errorf("an error without a code: %v", err)
	}
	vendor := pkcs11.Error(pkcs11.CKR_VENDOR_DEFINED | 0x42)
	if err := toFault("op", vendor); fault.Of(err) != fault.HSMUnavailable || !strings.Contains(err.Error(), "0x80000042") {
		t.Errorf("a vendor's code: %v", err)
	}
	if classOf(vendor) != classUnspecific || classOf(plain) != classNone || classOf(nil) != classNone {
		t.Error("wrong class")
	}
}
