package keyref

import (
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

// ErrContextName is the error for an invalid context name.
var ErrContextName = &fault.Error{
	Kind: fault.Malformed, Op: "engine.authorize", Detail: "invalid context name",
	Fields: []fault.Field{{Name: "context", Detail: entity.NameRule}},
}

// ErrKeyName is the error for an invalid key name.
var ErrKeyName = &fault.Error{
	Kind: fault.Malformed, Op: "engine.authorize", Detail: "invalid key name",
	Fields: []fault.Field{{Name: "key", Detail: entity.NameRule}},
}

// AlgorithmDisallowed returns the error for an algorithm that a context or key does not allow.
func AlgorithmDisallowed(detail string) error {
	return fault.New(fault.AlgorithmDisallowed, "engine.suite", detail)
}
