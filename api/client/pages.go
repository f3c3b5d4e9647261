package client

import (
	"context"
	"iter"
	"net/url"
	"strconv"
	"strings"

	"cryptoserve/api/wire"
)

// pageSize is how many items the iterator methods, such as AllKeyUsage, request at a time.
const pageSize = 500

// Page selects the part of a list that an iterator method, such as AllKeyUsage, reads. A nil or zero Page selects the
// whole list.
type Page struct {
	// After is the cursor to start from; empty means the beginning. Iteration advances it and clears it at the end of
	// the list. A cursor remains valid when items are added or removed.
	After string
	// Limit is the maximum number of items; 0 means no limit.
	Limit int
	// Prefix filters items by name prefix. It is an error to set it for a list whose items have no names.
	Prefix string

	// The next four fields make the node read the whole list for each page. A cursor is valid only while they keep
	// their values.

	// Contains filters items by a substring of their name, in any letter case.
	Contains string
	// Filter holds the list's own filters as a URL query, such as "team=payments&status=active".
	Filter string
	// Sort names the field to sort by, such as "name". A leading "-" reverses the order.
	Sort string
	// Count makes iteration set Total, Offset and Previous. Contains, Filter and Sort imply it.
	Count bool

	// Total is the number of matching items on all pages. Offset is the number of those before the first item read.
	Total, Offset int
	// Previous is the value of After that selects the preceding page. It is empty on the first page.
	Previous string
}

// paginate returns an iterator that fetches each page of a list on demand. An error ends the iteration.
func paginate[R, T any](
	ctx context.Context, c *Client, from endpoint, p *Page, open func(*R) ([]T, string, *wire.PagePosition),
) iter.Seq2[T, error] {
	if p == nil {
		p = new(Page)
	}
	return func(yield func(T, error) bool) {
		for left := p.Limit; ; {
			size := pageSize
			if p.Limit > 0 {
				size = min(size, left)
			}
			path, filters, filtered := strings.Cut(from.path, "?")
			if path += p.query(size); filtered {
				path += "&" + filters
			}
			answer, err := get[R](ctx, c, endpoint{path, from.err})
			if err != nil {
				var none T
				yield(none, err)
				return
			}
			items, next, position := open(&answer)
			if position != nil && left == p.Limit {
				p.Total, p.Offset, p.Previous = position.Total, position.Offset, position.Previous
			}
			for _, item := range items {
				if !yield(item, nil) {
					return
				}
			}
			p.After = next
			left -= len(items)
			if next == "" || p.Limit > 0 && left <= 0 {
				return
			}
		}
	}
}

// query returns the query string that requests a page with the given number of items.
func (p *Page) query(size int) string {
	values := url.Values{"limit": {strconv.Itoa(size)}}
	for name, value := range map[string]string{"after": p.After, "prefix": p.Prefix, "contains": p.Contains, "sort": p.Sort} {
		if value != "" {
			values.Set(name, value)
		}
	}
	if p.Count || p.Filter != "" {
		values.Set("total", "true")
	}
	if p.Filter != "" {
		return "?" + values.Encode() + "&" + strings.NewReplacer(" ", "+", "#", "%23").Replace(p.Filter)
	}
	return "?" + values.Encode()
}
