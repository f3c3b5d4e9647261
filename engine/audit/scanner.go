package audit

// Scanner runs a query on record lines that are not in a log directory, such as those of an archive.
type Scanner struct {
	SearchResult

	search *search
}

// NewScanner returns a Scanner with an empty result.
func NewScanner(q Query) *Scanner {
	c := &Scanner{}
	c.search = newUserSearch(&q, &c.SearchResult)
	return c
}

// Add searches consecutive lines, which must be older than those of earlier calls. previous is the line before them, if
// it is known. Add reports whether the page is full, and then sets Next.
func (c *Scanner) Add(previous, lines []byte) (full bool, err error) {
	scan := func(s *search, to *SearchResult) error {
		s.lines(lines)
		return s.flush(to)
	}
	var matches SearchResult
	if err := scan(c.search, &matches); err != nil {
		return false, err
	}
	records, err := c.search.joinValues(0, matches.Records, func(values *search, to *SearchResult) error {
		values.lines(previous)
		return scan(values, to)
	})
	if err != nil {
		return false, err
	}
	return c.search.addRecords(&c.SearchResult, records), nil
}
