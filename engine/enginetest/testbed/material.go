package testbed

import (
	"reflect"

	"cryptoserve/engine"
	"cryptoserve/engine/material/keyring"
	"cryptoserve/engine/material/keyuse"
)

// Keyring returns an engine's keyring, to which production code has no access.
func Keyring(e *engine.Engine) *keyring.Service { return privateService[keyring.Service](e) }

// KeyUse is like Keyring for the service that decides which keys a caller may use.
func KeyUse(e *engine.Engine) *keyuse.Service { return privateService[keyuse.Service](e) }

func privateService[S any](e *engine.Engine) *S {
	for field, value := range reflect.ValueOf(e).Elem().Fields() {
		if field.Type == reflect.TypeFor[*S]() {
			return (*S)(value.UnsafePointer())
		}
	}
	panic("the engine has no field of the type " + reflect.TypeFor[*S]().String())
}
