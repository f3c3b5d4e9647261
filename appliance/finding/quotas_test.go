package finding

import (
	"strings"
	"testing"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/membership"
)

func TestQuotaAdvice(t *testing.T) {
	for want, q := range map[string]entity.Quota{
		"Destroyed key versions count": {Resource: entity.QuotaKeyVersions, Scope: entity.PerTenant},
		"max_versions":                 {Resource: entity.QuotaSecretBytes, Scope: entity.PerWriter},
		"retire them":                  {Resource: entity.CapMasterKeys},
	} {
		if list := CheckQuotas([]entity.QuotaUsage{{Quota: q, Used: 79, Limit: 100}}); list != nil {
			t.Errorf("%s is reported too early: %v", q.Resource, list)
		}

		list := CheckQuotas([]entity.QuotaUsage{{Quota: q, Used: 80, Limit: 100}})
		if len(list) != 1 || !strings.Contains(list[0].Detail, q.Resource) || !strings.Contains(list[0].NextStep, want) {
			t.Fatalf("%s: got %v, want advice with %q", q.Resource, list, want)
		}

		isSetting := q.Scope != ""
		if strings.Contains(list[0].NextStep, "settings set") != isSetting {
			t.Errorf("%s: wrong advice on raising the limit: %s", q.Resource, list[0].NextStep)
		}
	}
}

// An accepted finding can last for years, and must not keep the acceptances of resolved findings in place.
func TestAcceptableFindingCoversNoOther(t *testing.T) {
	f := Finding{Code: membership.CodeConvergentKeyOverused}
	if f.Covers("failure-tolerance-reduced") || !f.Covers(f.Code) {
		t.Errorf("%s must cover only itself", f.Code)
	}
}
