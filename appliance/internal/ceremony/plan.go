package ceremony

import (
	"fmt"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/custodian"
	"cryptoserve/engine/record/directory"
)

// Plan is what the answers of a first run say about custodians.
type Plan struct {
	existing       *directory.Custodians // the ceremony, if one was held before
	needed, shares int                   // else of the shares to make; 0 for no custodians
}

// ParsePlan parses the custodians setting of initial setup: none, "3 of 5", or the text of a ceremony file.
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

// Wanted reports whether there will be custodians.
func (c *Plan) Wanted() bool { return c.existing != nil || c.shares > 0 }

// Hold returns the ceremony whose custodians get the keys, nil for none, and its shares if it is held now.
func (c *Plan) Hold() (*directory.Custodians, []custodian.Share, error) {
	if c.shares == 0 {
		return c.existing, nil, nil
	}
	return custodian.New(c.needed, c.shares, host.Now())
}
