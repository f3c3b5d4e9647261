package clustersettings

import (
	"encoding/json"
	"fmt"
	"strconv"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

// IsQuota reports whether a key is in the section of the record quotas, or limits the size of a secret. These must be
// equal on every node, so they are not part of a node's configuration.
func IsQuota(key string) bool { return Section(key) == entity.QuotaSection || key == secretBytes.Name }

var secretBytes = Key{
	Name: entity.SecretBytesSetting, access: admitsNobody, Summary: "Size of a new secret or KMIP object",
}

// minSecretBytes is the lowest value of that setting. It catches a number that was meant as KiB.
const minSecretBytes = 1 << 10

func quotaKeys() (keys []Key) {
	for _, q := range entity.Quotas {
		keys = append(keys, Key{Name: q.Setting(), access: admitsNobody})
	}
	return keys
}

// Quotas returns the quotas that v sets. The error for an invalid value is a fault.BadField.
func (v Values) Quotas() (limits []entity.QuotaLimit, err error) {
	for _, q := range entity.Quotas {
		limit, err := v.limit(q.Setting(), q.Min(), entity.QuotaMax, q.Default)
		if err != nil {
			return nil, err
		}
		if limit != 0 {
			limits = append(limits, entity.QuotaLimit{Resource: q.Resource, Scope: q.Scope, Limit: limit})
		}
	}
	return limits, nil
}

// SecretBytes returns entity.SecretBytesSetting, or 0 if it is not set.
func (v Values) SecretBytes() (int, error) {
	return v.limit(secretBytes.Name, minSecretBytes, entity.MaxSecretBytes, entity.DefaultSecretBytes)
}

// limit returns a positive number, or 0 if the key is not set.
func (v Values) limit(key string, lowest, highest, byDefault int) (int, error) {
	value, set := v[key]
	if !set {
		return 0, nil
	}
	number, _ := value.(json.Number)
	limit, err := strconv.Atoi(number.String())
	if err != nil || limit < lowest || limit > highest {
		return 0, fault.BadField(key, fmt.Sprintf("must be a whole number from %d to %d, without a unit or "+
			"quotes; unset it for the default of %d", lowest, highest, byDefault))
	}
	return limit, nil
}
