package console

// erasureCell shows the date of a scheduled destruction, and what delays it.
func erasureCell(at, delay string) cell {
	c := timeCell(at)
	if delay != "" {
		c.Note = "Delayed: " + delay
	}
	return c
}
