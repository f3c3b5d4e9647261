package clustersettings

import (
	"encoding/json"
	"fmt"
	"strconv"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

// IsQuota reports whether a key is in the section of the record quotas. The state machine enforces them and must reach
// the same result on every node, so they are not part of a node's configuration.
func IsQuota(key string) bool { return Section(key) == entity.QuotaSection }

func quotaKeys() (keys []Key) {
	for _, q := range entity.Quotas {
		keys = append(keys, Key{Name: q.Setting(), access: admitsNobody})
	}
	return keys
}

// Quotas returns the quotas that v sets. The error for an invalid value is a fault.BadField.
func (v Values) Quotas() (limits []entity.QuotaLimit, err error) {
	for _, q := range entity.Quotas {
		value, set := v[q.Setting()]
		if !set {
			continue
		}
		number, _ := value.(json.Number)
		limit, err := strconv.Atoi(number.String())
		if err != nil || limit < q.Min() || limit > entity.QuotaMax {
			return nil, fault.BadField(q.Setting(), fmt.Sprintf("must be a whole number from %d to %d, without a unit or "+
				"quotes; unset it for the default of %d", q.Min(), entity.QuotaMax, q.Default))
		}
		limits = append(limits, entity.QuotaLimit{Resource: q.Resource, Scope: q.Scope, Limit: limit})
	}
	return limits, nil
}
