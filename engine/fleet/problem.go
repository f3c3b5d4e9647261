package fleet

// Problem is something that an operator has to look at while the node serves.
type Problem struct {
	Code string // for programs
	// Detail says what is wrong, in words that anybody may read, and NextStep what to do. Reason is for operators.
	Detail, NextStep, Reason string
}

func (t *Problem) String() string {
	text := t.Detail
	if t.Reason != "" {
		text += " The reason: " + t.Reason + "."
	}
	return text + " " + t.NextStep
}
