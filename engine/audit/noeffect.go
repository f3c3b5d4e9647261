package audit

// These causes mark the successful record of a mutating action that changed nothing.
const (
	CauseDryRun    = "dry-run"
	CausePlan      = "plan" // the preview of an incident response
	CauseUnchanged = "unchanged"
)

// MeansNoEffect reports whether the cause in a successful record says that its request changed nothing.
func MeansNoEffect(cause string) bool {
	switch cause {
	case CauseDryRun, CausePlan, CauseUnchanged:
		return true
	}
	return false
}
