// Package loss describes evidence that a step would lose data. usecase.GuardLoss stops such steps, and package impact
// shows the same evidence in previews.
package loss

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// QuietPeriod is how long stored material must go unused before the appliance assumes that nothing needs it.
const QuietPeriod = 30 * 24 * time.Hour

// Risk is a reason not to take a step. Both texts are clauses, in lowercase and without a final period. They are shown to
// the caller, so they must name nothing that the caller may not see.
type Risk struct {
	// Evidence is what the appliance knows, or which records it lacks: "shop used version 1 at 2027-01-05T10:00:00Z".
	Evidence string
	// SafeWay is how to get the same result without a loss: "raise the minimum version first".
	SafeWay string
}

// Risks holds all the reasons against one step. The step is safe if there are none.
type Risks []Risk

// maxDescribed limits the size of a description, because one step can affect thousands of keys.
const maxDescribed = 5

// String lists the evidence of the first risks, and then each of their safe ways once.
func (risks Risks) String() string {
	var evidence, safeWays []string
	for _, r := range risks[:min(len(risks), maxDescribed)] {
		evidence = appendNew(evidence, r.Evidence)
		safeWays = appendNew(safeWays, r.SafeWay)
	}

	if omitted := len(risks) - maxDescribed; omitted > 0 {
		evidence = append(evidence, fmt.Sprintf("and %d more", omitted))
	}
	return strings.Join(append(evidence, safeWays...), "; ")
}

func appendNew(list []string, text string) []string {
	if text == "" || slices.Contains(list, text) {
		return list
	}
	return append(list, text)
}
