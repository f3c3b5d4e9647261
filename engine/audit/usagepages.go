package audit

import (
	"crypto/sha256"
	"errors"
	"maps"
	"slices"
)

// In an index file, the usage totals are a directory, followed by the pages that it lists. A page holds sorted rows of one
// tenant. Each tenant's totals are stored twice: by object, and summed by caller. A query reads only the pages that can
// concern it, so its cost depends neither on other tenants nor, for one object, on the number of keys.

const usagePageRows = 1024

// usagePage is an entry of the directory.
type usagePage struct {
	section

	tenant   string
	byObject bool
	ranges   [objectColumns]textRange
}

// textRange holds the lowest and the highest value of a column, apart from empty ones.
type textRange struct{ low, high string }

func (r *textRange) include(text []byte) {
	if len(text) == 0 {
		return
	}
	if r.low == "" || string(text) < r.low {
		r.low = string(text)
	}
	if string(text) > r.high {
		r.high = string(text)
	}
}

// mayName reports whether one of the sorted names may be the context, resource or key ID of a row.
func (p *usagePage) mayName(names []string) bool {
	return slices.ContainsFunc(p.ranges[:], func(r textRange) bool {
		i, _ := slices.BinarySearch(names, r.low)
		return i < len(names) && names[i] <= r.high
	})
}

func (t *usageTotals) encode() (directory, pages []byte) {
	addPages := func(entry usagePage, rows rowSums) {
		for keys := range slices.Chunk(slices.Sorted(maps.Keys(rows)), usagePageRows) {
			pages = append(pages, entry.fill(keys, rows)...)
			directory = entry.appendTo(directory)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(t.tenants)) {
		rows := t.tenants[name].rows
		addPages(usagePage{tenant: name}, rows.byCaller())
		addPages(usagePage{tenant: name, byObject: true}, rows)
	}
	return directory, pages
}

// fill encodes the rows with the given keys, and describes them in p. Each text is stored as the length of the prefix that
// it shares with the row above, and its rest.
func (p *usagePage) fill(keys []string, rows rowSums) (page []byte) {
	clear(p.ranges[:])

	var above, columns [useColumns][]byte
	for _, key := range keys {
		splitRowKey([]byte(key), columns[:])
		for i, text := range columns {
			shared := sharedPrefix(text, above[i])
			page = appendText(appendCount(page, shared), string(text[shared:]))
		}
		page = appendUsageCounts(page, rows[key])

		for i := range p.ranges {
			p.ranges[i].include(columns[i])
		}
		above = columns
	}

	p.section = section{int64(len(page)), sha256.Sum256(page)}
	return page
}

func sharedPrefix(a, b []byte) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

func (p *usagePage) appendTo(directory []byte) []byte {
	b := append(appendCount(directory, p.length), p.hash[:]...)
	b = appendText(b, p.tenant)
	if !p.byObject {
		return append(b, 0)
	}

	b = append(b, 1)
	for _, r := range p.ranges {
		b = appendText(appendText(b, r.low), r.high)
	}
	return b
}

func (r *fieldReader) usagePage() usagePage {
	text := func() string { return string(r.take(r.count(maxString))) }

	p := usagePage{section: r.section(), tenant: text(), byObject: r.count(1) == 1}
	if p.byObject {
		for i := range p.ranges {
			p.ranges[i] = textRange{text(), text()}
		}
	}
	return p
}

// textBelow reads a text that shares a prefix with the one above it, which it overwrites.
func (r *fieldReader) textBelow(above []byte) []byte {
	shared := r.count(len(above))
	return append(above[:shared], r.take(r.count(maxString))...)
}

func decodeUsagePage(b []byte, tenant string, emit func(*use)) error {
	r := fieldReader{b: b}
	u := use{tenant: []byte(tenant)}
	for len(r.b) > 0 {
		for i := range u.columns {
			u.columns[i] = r.textBelow(u.columns[i])
		}
		u.counts = r.usageCounts()

		if r.bad {
			break
		}
		emit(&u)
	}
	return r.err()
}

// errOutdatedTotals means that an index of an earlier release lacks the totals that a query needs.
var errOutdatedTotals = errors.New("the usage totals are from an earlier release")

// readTotals adds the segment's totals to a sum. It adds nothing if any of them are damaged.
func (x *indexFile) readTotals(sum *usageSum) error {
	if x.outdated && sum.query.Uses != nil {
		return errOutdatedTotals
	}

	var offset int64
	for _, s := range x.pages {
		offset += s.length
	}
	directory, err := x.section(offset, x.usage)
	if err != nil {
		return err
	}
	if x.outdated {
		return decodeMonthlyTotals(directory, sum.add)
	}
	offset += x.usage.length

	var pages [][]byte
	var tenants []string
	for r := (fieldReader{b: directory}); len(r.b) > 0; {
		entry := r.usagePage()
		if r.bad {
			return damaged(errIndex)
		}

		if sum.needs(&entry) {
			page, err := x.section(offset, entry.section)
			if err != nil {
				return err
			}
			pages = append(pages, page)
			tenants = append(tenants, entry.tenant)
		}
		offset += entry.length
	}

	for i, page := range pages {
		if err := decodeUsagePage(page, tenants[i], sum.add); err != nil {
			return damaged(err) // unreachable, because this node has signed the page
		}
	}
	return nil
}

// decodeMonthlyTotals reads the totals of a version 1 index, whose rows have a month in place of the day, and no object.
// The failed items of the rows with batches follow the last row, except in the earliest releases.
func decodeMonthlyTotals(b []byte, emit func(*use)) error {
	r := fieldReader{b: b}
	var rows []use
	var u use
	for n := r.count(len(b)); n > 0 && !r.bad; n-- {
		for _, text := range []*[]byte{&u.columns[colDay], &u.tenant, &u.columns[colSubject], &u.columns[colAction]} {
			*text = r.textBelow(slices.Clone(*text))
		}
		u.counts = UsageCounts{Calls: r.number(), Items: r.number(), Refused: r.number()}
		rows = append(rows, u)
	}

	for i := range rows {
		if rows[i].counts.Items > 0 {
			rows[i].counts.FailedItems = r.number()
		}
	}
	if r.bad {
		return errOutdatedTotals
	}

	for i := range rows {
		emit(&rows[i])
	}
	return nil
}
