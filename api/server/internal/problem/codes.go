package problem

import (
	"net/http"

	"cryptoserve/engine/fault"
)

// httpCodes lists the codes of the httpError values, which have no fault.Kind of their own.
var httpCodes = []string{
	"method-not-allowed", "unsupported-media-type", "length-required", "headers-too-large", "range-not-satisfiable",
	"authorization-pending", "slow-down", "expired", "access-denied",
}

// allCodes lists every problem code once, and codeIndexes maps each code to its index.
var allCodes, codeIndexes = func() (list []string, places map[string]int) {
	for _, k := range fault.Kinds() {
		list = append(list, k.Code())
	}
	list = append(list, httpCodes...)
	places = map[string]int{}
	for i, code := range list {
		places[code] = i
	}
	return list, places
}()

// Codes returns every problem code in a fixed order. The caller must not modify the result.
func Codes() []string { return allCodes }

// Index returns the index of a code in Codes.
func Index(code string) int { return codeIndexes[code] }

// IsServerError reports whether a problem code has a 5xx status.
func IsServerError(code string) bool {
	for kind, row := range mappings {
		if kind.Code() == code {
			return row.status >= http.StatusInternalServerError
		}
	}
	return false
}
