package appliance

import (
	"fmt"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/custodian"
	"cryptoserve/engine/record/directory"
)

// firstCustodians is what the answers of a first run say about custodians.
type firstCustodians struct {
	held           *directory.Custodians // the ceremony, if one was held before
	needed, shares int                   // else of the shares to make; 0 for no custodians
}

func custodiansOf(in *wire.FirstRun) (c firstCustodians, err error) {
	if in.Custodians == wire.NoCustodians {
		return c, nil
	}
	if _, err := fmt.Sscanf(in.Custodians, "%d of %d", &c.needed, &c.shares); err == nil && in.Custodians == c.numbers() {
		return c, custodian.CheckNumbers(c.needed, c.shares)
	}
	held, err := custodian.Decode([]byte(in.Custodians))
	return firstCustodians{held: held}, err
}

func (c *firstCustodians) numbers() string { return fmt.Sprintf("%d of %d", c.needed, c.shares) }

func (c *firstCustodians) wanted() bool { return c.held != nil || c.shares > 0 }

// ceremony returns the ceremony whose custodians get the keys, nil for none, and its shares if it is held now.
func (c *firstCustodians) ceremony() (*directory.Custodians, []custodian.Share, error) {
	if c.shares == 0 {
		return c.held, nil, nil
	}
	return custodian.New(c.needed, c.shares, host.Now())
}

// sharePapers returns what each custodian of a ceremony keeps, with the check value of the master key.
func sharePapers(c *directory.Custodians, shares []custodian.Share) []string {
	var list []string
	for i := range shares {
		list = append(list, sharePaper(c, &shares[i]))
	}
	return list
}
