package directory

// Span selects the part of a sorted list whose sort keys (names or IDs) come after After and start with Prefix. The
// zero Span selects the whole list.
type Span struct {
	After  string
	Prefix string
}
