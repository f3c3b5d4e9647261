package console

import (
	"context"
	"iter"
	"net/url"

	"cryptoserve/api/client"
)

// table is a list of rows. Empty is the message shown when there are no rows.
type table struct {
	Columns []string
	Rows    [][]cell
	Empty   string
	Note    string // shown below the table
	Compact bool   // hide the column headers visually
	NextURL string // URL of the next page of results
}

// filter is a search box for server-side filtering by name prefix.
type filter struct{ Label, Value string }

// pageSize is the number of rows on one page of a list.
const pageSize = 50

// fillTable loads one page of an API list into t. The query parameters "after" and "find" supply the cursor and the
// name prefix.
func fillTable[T any](v *request, t *table, all func(context.Context, *client.Page) iter.Seq2[T, error], row func(*T) []cell) error {
	p := &client.Page{After: v.query("after"), Limit: pageSize, Prefix: v.query("find")}
	for item, err := range all(v.ctx, p) {
		if err != nil {
			return err
		}
		t.Rows = append(t.Rows, row(&item))
	}
	if p.After != "" {
		query := url.Values{"after": {p.After}}
		if p.Prefix != "" {
			query.Set("find", p.Prefix)
		}
		t.NextURL = v.r.URL.Path + "?" + query.Encode()
	}
	return nil
}

// nameFilter returns the name prefix filter for a list of the given resource type.
func (v *request) nameFilter(what string) *filter {
	return &filter{Label: "Filter " + what + " by name prefix", Value: v.query("find")}
}
