package console

import "cryptoserve/api/wire"

// usabilityCell shows the node's answer to whether a key version can be used, and why not.
func usabilityCell(u *wire.Usability) cell {
	if u == nil {
		return text("–")
	}

	c := cell{Text: u.Verdict(), Note: u.Reason, State: "bad"}
	switch {
	case u.Protect:
		c.State = "good"
	case u.Process, u.Cause == "destroyed":
		c.State = "quiet"
	}
	return c
}

// lifecycleCell shows a version's state. A version that is active but blocked is not green.
func lifecycleCell(state string, u *wire.Usability) cell {
	c := stateCell(state)
	if c.State == "good" && u != nil && !u.Protect {
		c.State = "quiet"
	}
	return c
}

// withUsability returns the status badge of an active key or context. It is not green if the current version is restricted.
func withUsability(status cell, u *wire.Usability) cell {
	if u == nil || u.Protect || status.Text != "active" {
		return status
	}

	c := usabilityCell(u)
	c.Note = "current version: " + u.Reason
	if u.Process {
		c.State = "warn"
	}
	return c
}

// usabilitySentence reports a version's usability in a notice.
func usabilitySentence(u *wire.Usability) string {
	switch {
	case u == nil:
		return ""
	case u.Protect:
		return "It is usable."
	case u.Process:
		return "It can only decrypt and verify (" + u.Reason + ")."
	default:
		return "It is unusable (" + u.Reason + ")."
	}
}
