package console

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"net/url"
	"strings"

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

	FirstURL, PreviousURL string
	Position              string              // such as "51–100 of 2,400"
	Sorts                 map[string]sortLink // by column
}

// sortLink makes a column header sort the list. Order is the current value of aria-sort, if any.
type sortLink struct{ URL, Order string }

// filter is a form for server-side filtering. Label and Value belong to its search box.
type filter struct {
	Label, Value string
	Fields       []field // text boxes, or drop-down lists if they have choices
	Sort         string  // kept when the form is submitted
	ClearURL     string
}

const (
	// pageSize is the number of rows on one page of a list.
	pageSize = 50
	// maxTrail limits the cursors of earlier pages in the URL of an uncounted list.
	maxTrail = 10
)

// fillTable loads one page of an API list into t. It reads the query parameters "after", "find" and "sort", and the
// filters in the list's listing.
func fillTable[T any](v *request, t *table, all func(context.Context, *client.Page) iter.Seq2[T, error], row func(*T) []cell) error {
	l := listingOf(new(T))
	p := l.page(v)
	for item, err := range all(v.ctx, p) {
		if err != nil {
			return err
		}
		t.Rows = append(t.Rows, row(&item))
	}
	t.Sorts = l.sortLinks(v, t.Columns, p.Sort)
	if v.query("after") != "" {
		t.FirstURL, t.Empty = v.listURL(nil), "This page has no rows anymore."
	} else if p.Contains != "" || p.Filter != "" {
		t.Empty = "Nothing matches the filter."
	}
	if l.uncounted {
		t.pageByTrail(v, p.After)
	} else {
		t.pageByPosition(v, p)
	}
	return nil
}

func (t *table) pageByPosition(v *request, p *client.Page) {
	if len(t.Rows) > 0 && p.Total > 0 {
		t.Position = formatPosition(p.Offset, len(t.Rows), p.Total)
	}
	if p.Offset > pageSize && p.Previous != "" {
		t.PreviousURL = v.listURL(url.Values{"after": {p.Previous}})
	} else if p.Previous != "" {
		t.PreviousURL = t.FirstURL
	}
	if p.After != "" {
		t.NextURL = v.listURL(url.Values{"after": {p.After}})
	}
}

// pageByTrail pages through a list without backward cursors. It repeats "after" for the earlier pages, latest first.
func (t *table) pageByTrail(v *request, next string) {
	trail := v.r.URL.Query()["after"]
	if len(trail) > 1 {
		t.PreviousURL = v.listURL(url.Values{"after": trail[1:]})
	} else if len(trail) == 0 {
		trail = []string{""}
	}
	if next != "" {
		t.NextURL = v.listURL(url.Values{"after": append([]string{next}, trail[:min(len(trail), maxTrail)]...)})
	}
}

func formatPosition(offset, rows, total int) string {
	if rows == total {
		return countCell(total).Text + " in total"
	}
	return countCell(offset+1).Text + "–" + countCell(offset+rows).Text + " of " + countCell(total).Text
}

// page returns the part of the list that the request selects.
func (l *listing) page(v *request) *client.Page {
	after := v.r.URL.Query().Get("after") // not trimmed: a secret's path can start or end with a space
	p := &client.Page{After: after, Limit: pageSize, Count: !l.uncounted}
	if l.searchable {
		p.Contains = v.query("find")
	}
	if l.order != "" {
		p.Sort = cmp.Or(v.query("sort"), l.order)
	}
	filters := url.Values{}
	for _, name := range l.filters {
		if value := v.query(name); value != "" {
			filters.Set(name, value)
		}
	}
	p.Filter = filters.Encode()
	return p
}

// sortLinks returns the links of the sortable columns. The link of the current order reverses it.
func (l *listing) sortLinks(v *request, columns []string, current string) map[string]sortLink {
	links := map[string]sortLink{}
	for i, column := range columns {
		by, order := l.sorts[column], ""
		if i == 0 && l.order == "name" {
			by = "name"
		}
		switch {
		case by == "":
			continue
		case current == by:
			by, order = "-"+by, "ascending"
		case current == "-"+by:
			order = "descending"
		case strings.HasSuffix(by, "_at"): // newest first
			by = "-" + by
		}
		links[column] = sortLink{v.listURL(url.Values{"sort": {by}}), order}
	}
	return links
}

// listParameters are the query parameters that the links within a list preserve.
var listParameters = []string{"find", "sort", "team", "environment", "status", "context", "dir", "store", "state"}

// listURL returns the URL of the current list's first page, with the given changes to its query.
func (v *request) listURL(changes url.Values) string {
	query, current := url.Values{}, v.r.URL.Query()
	for _, name := range listParameters {
		if value := current.Get(name); value != "" {
			query.Set(name, value)
		}
	}
	maps.Copy(query, changes)
	return strings.TrimSuffix(v.r.URL.EscapedPath()+"?"+query.Encode(), "?")
}

// nameFilter returns the filter form for a list of the given resource type.
func (v *request) nameFilter(what string, more ...field) *filter {
	f := &filter{Label: "Filter " + what + " by name", Value: v.query("find"), Fields: more, Sort: v.query("sort")}
	if path := v.r.URL.EscapedPath(); v.listURL(url.Values{"sort": nil}) != path {
		f.ClearURL = path
	}
	return f
}

func (v *request) textFilter(name, label string) field {
	return field{Name: name, Label: label, Value: v.r.URL.Query().Get(name)}
}

func (v *request) statusFilter() field {
	statuses := choices([]string{v.query("status")}, "active", "disabled")
	return field{Name: "status", Label: "Status", Choices: append([]choice{{Label: "All"}}, statuses...)}
}

// filterCell shows a value as a link to the rows that share it.
func (v *request) filterCell(name, value string) cell {
	if value == "" {
		return cell{}
	}
	return cell{Text: value, URL: v.listURL(url.Values{name: {value}})}
}
