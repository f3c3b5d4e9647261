package server

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strings"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/wire"
	"cryptoserve/engine/usecase"
)

// listScan filters, sorts and counts a list in one pass, and holds at most one page in memory. It reads the list that
// the engine has authorized, so it cannot count an item that the caller may not see.
type listScan[T any] struct {
	conditions []func(T) bool
	order      func(T) sortKey // nil sorts by the engine's cursor
	sort       string          // the query parameter
	from       *scanCursor
	limit      int
}

// sortKey is an item's position in a sorted list. ID is the engine's cursor, which breaks ties.
type sortKey struct {
	Text   string `json:"t,omitempty"`
	Number int64  `json:"n,omitempty"`
	ID     string `json:"i"`
}

func (k *sortKey) compare(o *sortKey) int {
	if c := cmp.Or(strings.Compare(k.Text, o.Text), cmp.Compare(k.Number, o.Number)); c != 0 {
		return c
	}
	return strings.Compare(k.ID, o.ID)
}

// scanCursor selects the items after a position, or those before it if Backward is set.
type scanCursor struct {
	At       sortKey `json:"a"`
	Sort     string  `json:"s,omitempty"`
	Backward bool    `json:"b,omitempty"`
}

func (c scanCursor) encode() string {
	text, _ := json.Marshal(c) // cannot fail for strings and numbers
	return base64.RawURLEncoding.EncodeToString(text)
}

var errScanCursor = codec.InvalidField("after", "must be a cursor from a response to the same query; start at the first page")

// parseScan returns the scan that a query requires, or nil if the list can be read from its index.
func parseScan[T any](p *page) (*listScan[T], error) {
	fields := fieldsOf[T]()
	s := &listScan[T]{order: fields.order, sort: p.query.Get("sort"), limit: cmp.Or(p.limit, maxPageSize)}
	var err error
	if s.conditions, err = fields.conditions(p.query); err != nil {
		return nil, err
	}
	if s.sort != "" {
		if s.order = fields.sorts[strings.TrimPrefix(s.sort, "-")]; s.order == nil {
			if len(fields.sorts) == 0 {
				return nil, codec.InvalidField("sort", "is not supported by this list")
			}
			return nil, codec.InvalidField("sort", "must be one of "+strings.Join(slices.Sorted(maps.Keys(fields.sorts)), ", ")+
				", with a leading - for descending order")
		}
	}
	total := p.query.Get("total")
	if p.query.Has("total") && total != "true" && total != "false" {
		return nil, codec.InvalidField("total", "must be true or false")
	}
	if total != "true" && s.sort == "" && len(s.conditions) == 0 {
		return nil, nil
	}
	if p.After != "" {
		s.from = new(scanCursor)
		text, err := base64.RawURLEncoding.DecodeString(p.After)
		if err != nil || json.Unmarshal(text, s.from) != nil || s.from.At.ID == "" || s.from.Sort != s.sort {
			return nil, errScanCursor
		}
	}
	return s, nil
}

// conditions returns the tests that an item must pass to match a query.
func (f *listFields[T]) conditions(query url.Values) ([]func(T) bool, error) {
	var all []func(T) bool
	for name, value := range f.filters {
		if wanted := query.Get(name); wanted != "" {
			all = append(all, func(item T) bool { return strings.EqualFold(value(item), wanted) })
		}
	}
	if wanted := substring(foldCase(query.Get("contains"))); wanted != "" {
		if f.contains == nil {
			return nil, codec.InvalidField("contains", "is not supported by this list")
		}
		all = append(all, func(item T) bool { return f.contains(item, wanted) })
	}
	return all, nil
}

type scannedItem[T any] struct {
	key  sortKey
	item T
}

// scannedPage is the result of a listScan.
type scannedPage[T any] struct {
	items    []scannedItem[T]
	next     string
	position wire.PagePosition
}

// all is the page as a usecase.List.
func (p *scannedPage[T]) all(yield func(string, T) bool) {
	for _, s := range p.items {
		if !yield(s.key.ID, s.item) {
			return
		}
	}
}

// run reads the whole list, and calls pace before each item.
func (s *listScan[T]) run(list usecase.List[T], pace func() error) (*scannedPage[T], error) {
	backward, direction := s.from != nil && s.from.Backward, 1
	if backward != strings.HasPrefix(s.sort, "-") {
		direction = -1
	}
	// The item farthest from the cursor comes first, so that a list in reverse order only appends.
	var nearest []scannedItem[T]
	total, behind := 0, 0
	for id, item := range list {
		if err := pace(); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(s.conditions, func(holds func(T) bool) bool { return !holds(item) }) {
			continue
		}
		total++
		var key sortKey
		if s.order != nil {
			key = s.order(item)
		}
		key.ID = id
		if s.from != nil && direction*key.compare(&s.from.At) <= 0 {
			behind++
			continue
		}
		if len(nearest) == s.limit {
			if direction*key.compare(&nearest[0].key) > 0 {
				continue
			}
			nearest = nearest[1:]
		}
		i, _ := slices.BinarySearchFunc(nearest, key, func(e scannedItem[T], k sortKey) int { return direction * k.compare(&e.key) })
		nearest = slices.Insert(nearest, i, scannedItem[T]{key, item})
	}
	if backward {
		return s.page(nearest, total-behind-len(nearest), total), nil
	}
	slices.Reverse(nearest)
	return s.page(nearest, behind, total), nil
}

func (s *listScan[T]) page(items []scannedItem[T], offset, total int) *scannedPage[T] {
	p := &scannedPage[T]{items: items, position: wire.PagePosition{Total: total, Offset: offset}}
	if len(items) == 0 {
		return p
	}
	if offset > 0 {
		p.position.Previous = scanCursor{At: items[0].key, Sort: s.sort, Backward: true}.encode()
	}
	if offset+len(items) < total {
		p.next = scanCursor{At: items[len(items)-1].key, Sort: s.sort}.encode()
	}
	return p
}
