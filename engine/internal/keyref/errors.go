package keyref

import (
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

var ErrContextName = &fault.Error{
	Kind: fault.Malformed, Op: "engine.authorize", Detail: "invalid context name",
	Fields: []fault.Field{{Name: "context", Detail: entity.NameRule}},
}

var ErrKeyName = &fault.Error{
	Kind: fault.Malformed, Op: "engine.authorize", Detail: "invalid key name",
	Fields: []fault.Field{{Name: "key", Detail: entity.NameRule}},
}

func AlgorithmDisallowed(detail string) error {
	return fault.New(fault.AlgorithmDisallowed, "engine.suite", detail)
}
