package nodes

// Problem is a condition that requires operator attention while the node continues to serve requests.
type Problem struct {
	Code string // machine-readable identifier
	// Detail describes the problem and NextStep describes the fix; both may be shown to anyone. Reason is the
	// underlying error and is shown only to operators.
	Detail, NextStep, Reason string
}

func (t *Problem) String() string {
	text := t.Detail
	if t.Reason != "" {
		text += " Reason: " + t.Reason + "."
	}
	return text + " " + t.NextStep
}

// Notice is a condition that requires operator action but does not affect node health.
type Notice struct {
	Code string
	// Detail and NextStep may be shown to anyone. Names lists the affected tenants or users and is shown only to
	// cluster administrators.
	Detail, NextStep string
	Names            []string
}
