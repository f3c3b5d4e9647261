package entity

// SubmissionsMax is the number of submissions that a session remembers.
const SubmissionsMax = 128

// Submission records that a session has submitted a form, so that a repeat is recognized. It holds none of the input.
type Submission struct {
	ID    [16]byte        `cbor:"1,keyasint"` // chosen by the client
	State SubmissionState `cbor:"2,keyasint"`
}

// SubmissionState says what became of a submission.
type SubmissionState string

// The values are persisted, and are part of the API.
const (
	SubmissionStarted   SubmissionState = "started"
	SubmissionDone      SubmissionState = "done"
	SubmissionRequested SubmissionState = "requested" // awaits approval
	SubmissionAccepted  SubmissionState = "accepted"  // succeeded without an immediate effect
	SubmissionUnknown   SubmissionState = "unknown"   // may have taken effect, or partly
	SubmissionReleased  SubmissionState = "released"  // changed nothing and may start again; never stored
)

// Valid reports whether s is one of the declared states.
func (s SubmissionState) Valid() bool {
	switch s {
	case SubmissionStarted, SubmissionDone, SubmissionRequested, SubmissionAccepted, SubmissionUnknown, SubmissionReleased:
		return true
	default:
		return false
	}
}

// SubmissionState returns the state of one of the session's submissions, or "" if there is no record of it.
func (s *Session) SubmissionState(id [16]byte) SubmissionState {
	for _, known := range s.Submissions {
		if known.ID == id {
			return known.State
		}
	}
	return ""
}
