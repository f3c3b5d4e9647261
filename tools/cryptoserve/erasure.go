package main

// erasureDate formats the date of a scheduled destruction for a table that has no room for the reason of a delay.
func erasureDate(at, delay string) string {
	if delay == "" {
		return at
	}
	return at + " (delayed)"
}

// delayNote returns the rows that explain below a table why an erasure is delayed, if it is.
func delayNote(what, delay string) table {
	if delay == "" {
		return nil
	}
	return table{nil, {"The erasure of " + what + " is delayed: " + delay}}
}
