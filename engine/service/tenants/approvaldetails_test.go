package tenants_test

import (
	"reflect"
	"slices"
	"testing"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/tenants"
)

func TestApproversSeeEveryWaitingPeriod(t *testing.T) {
	for _, kind := range command.Kinds() {
		cmd := reflect.New(kind).Elem()
		wait := cmd.FieldByName("Wait")
		if !wait.IsValid() {
			continue
		}
		wait.SetInt(90_000)
		encoded, err := command.Encode(cmd.Interface())
		if err != nil {
			t.Fatal(err)
		}
		if got := tenants.ApprovalDetails(&entity.Approval{Command: encoded}); !slices.Contains(got, "waiting period: 1m30s after the final approval") {
			t.Errorf("%s: got details %q, want a waiting period of 1m30s after the final approval", kind.Name(), got)
		}
	}
}
