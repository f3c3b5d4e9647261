package hsm

import (
	"cmp"
	"errors"
	"fmt"
	"os/exec"

	"cryptoserve/engine/fault"
)

// minimalProfile is the built-in profile that sends the fewest attributes and mechanisms.
const minimalProfile = "minimal"

// moduleCrashed reports whether err means that the helper process died, other than because of a timeout.
func moduleCrashed(err error) bool {
	_, exited := errors.AsType[*exec.ExitError](err)
	return exited
}

// noteCrash records a crash during the test of a feature, given the errors of the test and of its cleanup. It returns
// the cleanup error, preceded by the crash that explains it.
func (x *probeRun) noteCrash(feature string, failure, cleanup error) error {
	event, cause := findCrash(failure, cleanup)
	if cause == nil {
		return cleanup
	}

	fix := "for a new cluster, set 'hsm.profile: " + minimalProfile + "' and probe again"
	if x.report.profile.Name == minimalProfile {
		fix = "report this call to the module's vendor"
	}
	if cleanup != nil {
		fix = "restart the module's service, if it has one; " + fix
	}

	text := fmt.Sprintf("the PKCS#11 module %s while the probe tested %s: %s; %s", event, feature, failedCall(cause), fix)
	x.report.crash = cmp.Or(x.report.crash, text)
	if cleanup == nil {
		return nil
	}
	return errors.Join(fault.New(fault.HSMUnavailable, "hsm.Probe", text), cleanup)
}

// findCrash returns what happened to the module and the error that shows it, which is nil if nothing suggests a crash.
func findCrash(failure, cleanup error) (event string, cause error) {
	// The library of a proxy survives a crash of its server, and fails that call and all later ones.
	_, callFailed := errors.AsType[*callError](failure)
	explained := errors.Is(failure, ErrPIN) || outOfResources(failure) || classOf(cleanup) == classRequest
	stoppedWorking := callFailed && cleanup != nil && !explained

	switch {
	case moduleCrashed(failure):
		return "crashed", failure
	case stoppedWorking:
		return "crashed or lost its connection", failure
	case moduleCrashed(cleanup):
		return "crashed", cleanup
	default:
		return "", nil
	}
}
