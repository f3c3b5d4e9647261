package memdb

import (
	"slices"
	"strings"

	"github.com/tidwall/btree"
)

const (
	// A write copies a page of up to maxPageEntries, and on each level a node of up to twice the degree.
	maxPageEntries = 40
	degree         = 16
)

// tree is a copy-on-write ordered map.
type tree struct {
	// pages holds each page under a lower bound of its keys. That of the first is empty, and only it may have no entries.
	pages     *btree.Map[string, *page]
	id        uint64 // the owner of the pages that this tree may modify
	count     int
	openPages int
	packing   *Packing // nil if the pages stay open
}

func newTree(packing *Packing) *tree {
	t := &tree{pages: btree.NewMap[string, *page](degree), id: newID(), packing: packing}
	t.addPage("", nil)
	return t
}

// clone returns a tree that can be written while others read t. Nothing may write to t afterward.
func (t *tree) clone() *tree {
	shared := *t.pages // Copy modifies its receiver

	next := *t
	next.pages = shared.Copy()
	next.id = newID()
	return &next
}

// pageFor returns the page that has or would have a key, and its lower bound.
func (t *tree) pageFor(key string) (bound string, found *page) {
	t.pages.Descend(key, func(lower string, p *page) bool {
		bound, found = lower, p
		return false
	})
	return bound, found
}

// get returns the value of a key, or nil.
func (t *tree) get(key string) any {
	_, p := t.pageFor(key)
	entries := p.entries()

	if at, found := search(entries, key); found {
		return entries[at].value
	}
	return nil
}

// set stores a value, and returns the one that it replaces or nil.
func (t *tree) set(key string, value any) (old any) {
	defer t.packIfDue()
	_, p := t.writablePage(key)

	at, found := search(p.open, key)
	if found {
		old = p.open[at].value
		p.open[at].value = value
		return old
	}

	t.count++
	p.open = slices.Insert(p.open, at, entry{key, value})
	if len(p.open) > maxPageEntries {
		t.split(p, at)
	}
	return nil
}

// split divides a page that an insertion has overfilled. Inserting in order leaves the pages three quarters full.
func (t *tree) split(p *page, insertedAt int) {
	cut := maxPageEntries / 2
	if insertedAt == maxPageEntries {
		cut = maxPageEntries * 3 / 4
	}

	bound := strings.Clone(p.open[cut].key) // the key can share its memory with others
	t.addPage(bound, slices.Clone(p.open[cut:]))
	p.open = slices.Clone(p.open[:cut])
}

// delete removes a key, and returns its value or nil.
func (t *tree) delete(key string) (old any) {
	defer t.packIfDue()
	bound, p := t.writablePage(key)

	at, found := search(p.open, key)
	if !found {
		return nil
	}

	old = p.open[at].value
	t.count--
	p.open = slices.Delete(p.open, at, at+1)

	if len(p.open) == 0 && bound != "" {
		t.pages.Delete(bound)
		t.openPages--
	}
	return old
}

// writablePage is like pageFor, but returns an open page that t owns.
func (t *tree) writablePage(key string) (string, *page) {
	bound, p := t.pageFor(key)
	if p.owner == t.id && !p.isPacked() {
		return bound, p
	}

	if !p.isPacked() {
		t.openPages--
	}

	entries := make([]entry, 0, p.len()+1) // with room for an insertion
	return bound, t.addPage(bound, append(entries, p.entries()...))
}

// addPage adds an open page, or replaces the page with that bound.
func (t *tree) addPage(bound string, entries []entry) *page {
	p := &page{id: newID(), owner: t.id, open: entries}
	t.pages.Set(bound, p)
	t.openPages++
	return p
}

// packIfDue packs all open pages if there are too many.
func (t *tree) packIfDue() {
	if t.packing == nil || t.openPages <= t.packing.openPageLimit() {
		return
	}

	open := make(map[string]*page, t.openPages)
	for bound, p := range t.pages.Scan {
		if !p.isPacked() {
			open[bound] = p
		}
	}

	packer := packer{packing: t.packing}
	for bound, p := range open {
		t.pages.Set(bound, packer.pack(p))
		if p.owner == t.id {
			p.open = nil // the spare capacity of a B-tree node may still refer to the page
		}
	}
	t.openPages = 0
}

// countPrefix returns the number of keys with a prefix. It reads only the first and the last page of that range.
func (t *tree) countPrefix(prefix string) (count int) {
	matches := func(p *page) (n int) {
		for _, e := range p.entries() {
			if strings.HasPrefix(e.key, prefix) {
				n++
			}
		}
		return n
	}

	firstBound, first := t.pageFor(prefix)
	var last *page
	t.pages.Ascend(firstBound, func(bound string, p *page) bool {
		if p == first {
			return true
		}
		if !strings.HasPrefix(bound, prefix) {
			return false
		}

		count += p.len()
		last = p
		return true
	})

	if last != nil {
		count -= last.len() - matches(last)
	}
	return count + matches(first)
}

// cursor is a position in a tree. It can be just outside its page's entries.
type cursor struct {
	page    btree.MapIter[string, *page]
	entries []entry
	at      int
}

// seek returns the position at which the tree has or would have a key, and whether it has it.
func (t *tree) seek(key string) (c cursor, found bool) {
	bound, p := t.pageFor(key)
	c = cursor{page: t.pages.Iter(), entries: p.entries()}
	c.page.Seek(bound)

	c.at, found = search(c.entries, key)
	return c, found
}

// next returns the entry at the cursor and moves forward. After it has returned nil, the cursor is unusable.
func (c *cursor) next() *entry {
	for c.at >= len(c.entries) {
		if !c.page.Next() {
			return nil
		}
		c.entries = c.page.Value().entries()
		c.at = 0
	}

	c.at++
	return &c.entries[c.at-1]
}

// previous is like next, but moves backward and then returns the entry at the cursor.
func (c *cursor) previous() *entry {
	for c.at <= 0 {
		if !c.page.Prev() {
			return nil
		}
		c.entries = c.page.Value().entries()
		c.at = len(c.entries)
	}

	c.at--
	return &c.entries[c.at]
}
