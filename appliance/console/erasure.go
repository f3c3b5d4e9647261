package console

const forcedErasure = "Forced: no use or attempt delays this date"

// erasureCell shows the date of a scheduled destruction, and what delays it or that it is forced.
func erasureCell(at, delay string, forced bool) cell {
	c := timeCell(at)
	if forced {
		c.Note = forcedErasure
	}
	if delay != "" {
		c.Note = "Delayed: " + delay
	}
	return c
}
