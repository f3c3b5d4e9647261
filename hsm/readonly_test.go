package hsm

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/hsm/internal/p11"
	"cryptoserve/tools/dev/testenv"
)

// A method that reaches the missing module panics, so each new method of p11.Module needs a guard or an exemption.
func TestReadOnlyGuardsEveryCall(t *testing.T) {
	exempt := strings.Fields(`Initialize Finalize GetInfo GetSlotList GetTokenInfo GetMechanismList GetMechanismInfo
		OpenSession CloseSession Login Logout Find GetAttributeValue WrapKey Sign Encrypt Decrypt GenerateRandom
		DestroyObject`)
	persistent := reflect.ValueOf(secretTemplate(true, true, false))
	for method := range reflect.TypeFor[p11.Module]().Methods() {
		if slices.Contains(exempt, method.Name) {
			continue
		}
		var args []reflect.Value
		for in := range method.Type.Ins() {
			arg := reflect.Zero(in)
			if in == persistent.Type() {
				arg = persistent
			}
			args = append(args, arg)
		}
		results := reflect.ValueOf(readOnlyModule{}).MethodByName(method.Name).Call(args)
		if err, _ := results[len(results)-1].Interface().(error); !errors.Is(err, ErrReadOnly) {
			t.Errorf("%s: got %v, want ErrReadOnly", method.Name, err)
		}
	}
}

func TestReadOnlyKeepsPersistentObjects(t *testing.T) {
	testenv.Slow(t)
	r, ctx := newToken(t), t.Context()
	if _, err := r.MakeGeneration(ctx, 2); err != nil {
		t.Fatal(err)
	}
	r.cfg.ReadOnly, r.cfg.NodeLabel = true, LabelDrillNode
	for range 2 { // the second drill reuses the node key
		if err := r.open(t).AdoptKeys(ctx, KCVs{}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := r.MakeGeneration(ctx, 3); !errors.Is(err, ErrReadOnly) {
		t.Errorf("MakeGeneration: got %v, want ErrReadOnly", err)
	}
	if err := errors.Join(r.DropGeneration(ctx, 2), r.DiscardGeneration(ctx, 2)); err != nil {
		t.Errorf("a deletion would be retried: %v", err)
	}
	if held := r.load(t).Held(); !slices.Equal(held, []uint32{2, 1}) {
		t.Errorf("the HSM has generations %v, want 2 and 1", held)
	}
	before := r.faults.Calls("C_DestroyObject")
	err := r.do(ctx, "test", func(s *session) error {
		value := pkcs11.NewAttribute(pkcs11.CKA_VALUE, make([]byte, keyBytes))
		h, err := r.module.CreateObject(s.handle, append(secretTemplate(false, true, false), value))
		return errors.Join(err, r.module.DestroyObject(s.handle, h))
	})
	if err != nil || r.faults.Calls("C_DestroyObject") != before+1 {
		t.Errorf("a session object was not destroyed: %v", err)
	}
}
