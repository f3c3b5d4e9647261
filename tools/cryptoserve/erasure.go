package main

// erasureDate formats the date of a scheduled destruction for a table that has no room for the reason of a delay.
func erasureDate(at, delay string, forced bool) string {
	if forced {
		return at + " (forced)"
	}
	if delay == "" {
		return at
	}
	return at + " (delayed)"
}

// forcedNote explains a forced destruction, and is empty for any other.
func forcedNote(forced bool) string {
	if !forced {
		return ""
	}
	return "no use or attempt delays its date"
}

// delayNote returns the rows that explain below a table why an erasure is delayed, or that it is forced.
func delayNote(what, delay string, forced bool) table {
	if forced {
		return table{nil, {"The erasure of " + what + " is forced: " + forcedNote(forced)}}
	}
	if delay == "" {
		return nil
	}
	return table{nil, {"The erasure of " + what + " is delayed: " + delay}}
}
