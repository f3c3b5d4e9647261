package ceremony

import (
	"fmt"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/material/custodian"
	"cryptoserve/engine/record/entity"
)

// Plan is the custodian configuration chosen during initial setup.
type Plan struct {
	existing       *entity.Custodians // a ceremony that was held beforehand
	needed, shares int                // for a new ceremony; 0 for no custodians
}

// ParsePlan parses the custodians setting of initial setup: "none", a threshold such as "3 of 5", or the text of a
// ceremony file.
func ParsePlan(in *wire.FirstRun) (c Plan, err error) {
	if in.Custodians == wire.NoCustodians {
		return c, nil
	}
	if _, err := fmt.Sscanf(in.Custodians, "%d of %d", &c.needed, &c.shares); err == nil &&
		in.Custodians == c.numbers() {
		return c, custodian.CheckThreshold(c.needed, c.shares)
	}
	held, err := custodian.Decode([]byte(in.Custodians))
	return Plan{existing: held}, err
}

func (c *Plan) numbers() string { return fmt.Sprintf("%d of %d", c.needed, c.shares) }

// Wanted reports whether the plan includes recovery custodians.
func (c *Plan) Wanted() bool { return c.existing != nil || c.shares > 0 }

// New reports whether Hold generates shares.
func (c *Plan) New() bool { return c.shares > 0 }

// Hold carries out the planned key ceremony and returns its description, or nil if there are no custodians. For a new
// ceremony, it also generates and returns the shares.
func (c *Plan) Hold() (*entity.Custodians, []custodian.Share, error) {
	if c.shares == 0 {
		return c.existing, nil, nil
	}
	return custodian.New(c.needed, c.shares, host.Now())
}
