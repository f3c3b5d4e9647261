package procedure

import (
	"fmt"
	"time"

	"cryptoserve/api/wire"
)

// FIPSPeriod is how far back the FIPS check considers requests and TLS clients by default.
const FIPSPeriod = 7 * 24 * time.Hour

// FIPSFinding is one line in the report of a FIPS check. Fix may be empty.
type FIPSFinding struct{ Kind, Problem, Fix string }

// FIPSFindings lists what would stop working, and then what was not checked. It refers to the check by the given name.
func FIPSFindings(r *wire.FIPSCheck, check string) (list []FIPSFinding) {
	for _, issue := range r.Issues {
		list = append(list, FIPSFinding{issue.Kind, issue.Name + ": " + issue.Problem, issue.Fix})
	}
	if r.Omitted > 0 {
		list = append(list, FIPSFinding{Kind: "omitted", Problem: fmt.Sprintf("%d more; fix these first", r.Omitted)})
	}
	for _, t := range r.Tenants {
		counts := fmt.Sprintf("%s: users %d, contexts %d, keys %d, policies %d, applications %d",
			t.Tenant, t.Users, t.Contexts, t.Keys, t.Policies, t.Applications)
		list = append(list, FIPSFinding{"tenant", counts, "ask the tenant's administrators to run " + check})
	}
	for _, what := range r.Failed {
		list = append(list, FIPSFinding{Kind: "check failed", Problem: what})
	}
	for _, what := range r.NotChecked {
		list = append(list, FIPSFinding{Kind: "not checked", Problem: what})
	}
	return list
}
