package console

import "cryptoserve/api/wire"

// listing describes what the API can do with a list. The zero value is counted, in the API's order.
type listing struct {
	searchable bool
	order      string // the default sort field; "name" belongs to the first column
	sorts      sortFields
	filters    []string // query parameters of both the page and the API; see listParameters
	uncounted  bool
}

// sortFields maps column titles to the API's sort fields.
type sortFields map[string]string

func listingByName(sorts sortFields, filters ...string) *listing {
	return &listing{searchable: true, order: "name", sorts: sorts, filters: filters}
}

// listingOf returns the listing for a pointer to a list item.
func listingOf(item any) *listing {
	switch item.(type) {
	case *wire.Application:
		return listingByName(sortFields{"Team": "team", "Environment": "environment", "Status": "status", "Created": "created_at"},
			"team", "environment", "status")
	case *wire.Context:
		return listingByName(sortFields{"Algorithm": "algorithm", "Status": "status"}, "status")
	case *wire.Key:
		return listingByName(sortFields{"Context": "context", "Purpose": "purpose", "Algorithm": "algorithm", "Status": "status"},
			"context", "status")
	case *wire.User:
		return listingByName(sortFields{"Status": "status", "Created": "created_at"}, "status")
	case *wire.Tenant, *wire.SecretStore:
		return listingByName(sortFields{"Created": "created_at"})
	case *wire.Issuer, *wire.SecretEntry:
		return listingByName(sortFields{"Updated": "updated_at"})
	case *wire.KMIPClient:
		return listingByName(sortFields{"Status": "status"})
	case *wire.Policy, *wire.AuditHold:
		return listingByName(nil)
	case *wire.KMIPObject:
		return &listing{searchable: true, order: "-created_at", sorts: sortFields{"Store": "store", "Type": "type", "Created": "created_at"}}
	case *wire.Approval:
		return &listing{order: "-created_at", sorts: sortFields{"Requested": "created_at", "Expires": "expires_at"}}
	case *wire.InventoryKey: // counting would assess every key version and application
		return &listing{uncounted: true}
	case *wire.SigningObject: // the API does not count them
		return &listing{uncounted: true}
	default:
		return &listing{}
	}
}
