package entity

// Span selects part of a list that is sorted by name or ID. It includes the items whose sort key is greater than
// Span.After and starts with Span.Prefix. The zero Span selects the whole list.
type Span struct {
	After  string
	Prefix string
}
