package impact

import "cryptoserve/engine/record/command"

// riskEffects shows the loss guard's verdict on the command that an operation would commit. An approver gets the verdict
// on the requested command instead. The verdict is not part of the digest, because the operation repeats the check.
func (f *Facts) riskEffects(cmd command.Command) []Effect {
	if f.Risks == nil {
		return nil
	}
	if f.request != nil {
		cmd = f.request
	}

	risks := f.Risks(cmd)
	switch {
	case len(risks) == 0:
		return nil
	case f.requestForced:
		return []Effect{volatileEffect("", "The request is forced, and proceeds although %s: %s.", risks.Reason(), risks)}
	default:
		return []Effect{volatileEffect("", "The request fails unless it is forced, because %s: %s.", risks.Reason(), risks)}
	}
}
