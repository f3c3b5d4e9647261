package expiry

import (
	"fmt"
	"slices"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/credential"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// MaxItems limits the items that are kept for each tenant, and those that a user gets. Counts have no limit.
const MaxItems = 1000

// Counts holds the number of items of each kind that are due or have expired, unless another finding reports them.
type Counts map[Kind]int

// List is the immutable result of a scan. The zero value is empty.
type List struct {
	Counts Counts

	settings  []Item
	tenants   map[string]tenantItems // by tenant ID
	summaries map[string]Item        // by tenant ID

	// The inputs of the scan, and the milliseconds for which time alone does not change its result.
	revision   any
	configured []Configured
	scannedAt  int64
	stableFor  int64
}

type tenantItems struct {
	items   []Item
	omitted int
}

// Scan returns the list for a time in Unix milliseconds. It reads every credential and stored certificate.
func Scan(view usecase.View, configured []Configured, now int64) *List {
	l := &List{
		Counts: Counts{}, tenants: map[string]tenantItems{}, summaries: map[string]Item{},
		revision: usecase.ExpiryRevision(view), configured: slices.Clone(configured), scannedAt: now,
	}

	inSettings := settings(configured)
	l.settings = selectItems(inSettings, now)
	l.stableFor = stableFor(inSettings, now)
	l.count(l.settings)

	for id, held := range credential.In(view).LongTerm(now) {
		tenant := view.Tenant(id)
		candidates := credentials(held)
		for _, context := range tenant.ContextsWithCertificates() {
			candidates = append(candidates, storedCertificates(tenant, context)...)
		}

		l.addTenant(tenant.Record(), selectItems(candidates, now))
		l.stableFor = min(l.stableFor, stableFor(candidates, now))
	}
	return l
}

// Current reports whether a Scan with these arguments is unnecessary. It reads no records.
func (l *List) Current(view usecase.View, configured []Configured, now int64) bool {
	if age := now - l.scannedAt; age < 0 || age >= l.stableFor {
		return false
	}
	return l.revision == usecase.ExpiryRevision(view) && slices.Equal(l.configured, configured)
}

// count adds items to l.Counts, and returns those that it counted.
func (l *List) count(items []Item) (counted []Item) {
	for _, item := range items {
		if item.counted() {
			l.Counts[item.Kind]++
			counted = append(counted, item)
		}
	}
	return counted
}

func (l *List) addTenant(t *entity.Tenant, items []Item) {
	kept := min(len(items), MaxItems)
	l.tenants[t.ID] = tenantItems{slices.Clone(items[:kept]), len(items) - kept}

	if due := l.count(items); len(due) > 0 {
		l.summaries[t.ID] = Item{
			Kind: Tenant, Name: fmt.Sprintf("credentials and certificates of tenant %s: %d", t.Name, len(due)),
			ExpiresAt: due[0].ExpiresAt, State: due[0].State,
			NextStep: "Ask an administrator of the tenant to run 'cryptoserve status'.",
		}
	}
}

// For returns the most urgent items that a user may see, and the number of further ones.
func (l *List) For(u *entity.User) (items []Item, omitted int) {
	seesOwn := rbac.UserMay(u.Roles, rbac.ListCredentials)
	if seesOwn {
		own := l.tenants[u.Tenant]
		items = slices.Clone(own.items)
		omitted = own.omitted
	}
	if rbac.UserMay(u.Roles, rbac.ReadClusterSettings) {
		items = append(items, l.settings...)
	}
	if rbac.UserMay(u.Roles, rbac.ListTenants) {
		for id, summary := range l.summaries {
			if id != u.Tenant || !seesOwn {
				items = append(items, summary)
			}
		}
	}

	slices.SortFunc(items, compareItems)
	kept := min(len(items), MaxItems)
	return items[:kept], omitted + len(items) - kept
}
