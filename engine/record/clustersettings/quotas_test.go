package clustersettings

import (
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/record/entity"
)

func TestQuotas(t *testing.T) {
	values := mustParse(t, `{"quotas": {"kmip_bytes_per_store": 8589934592}}`)
	want := []entity.QuotaLimit{{Resource: entity.QuotaKMIPBytes, Scope: entity.PerStore, Limit: 8 << 30}}
	if got, err := values.Quotas(); err != nil || !slices.Equal(got, want) || len(values.Changed(nil)) != 1 {
		t.Errorf("quotas %v, changed keys %v, error %v", got, values.Changed(nil), err)
	}
	for _, value := range []string{`0`, `-1`, `1.5`, `1e13`, `"1MiB"`, `true`, `[1]`, `{}`} {
		if _, err := parse(t, `{"quotas.keys_per_tenant": `+value+`}`); !strings.Contains(rejection(err), "whole number") {
			t.Errorf("%s: got %s, want an error that asks for a whole number", value, rejection(err))
		}
	}
	if _, err := parse(t, `{"quotas.users_per_tenant": 1}`); !strings.Contains(rejection(err), "from 100000") {
		t.Errorf("a quota that prevents access recovery: %s", rejection(err))
	}
	if _, err := parse(t, `{"quotas.keys": 1}`); !strings.Contains(rejection(err), "is not a quota") {
		t.Errorf("an unknown quota: %s", rejection(err))
	}
}
