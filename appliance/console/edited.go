package console

import (
	"context"

	"cryptoserve/api/wire"
)

// readEdited reads the record that a form edits, once per request. A submission is thus checked against the same revision
// that the update is based on, and after a conflict the form is shown again as outdated.
func readEdited[T any](v *request, read func(context.Context) (T, error)) (T, error) {
	if record, ok := v.edited.(T); ok {
		return record, nil
	}

	record, err := read(v.ctx)
	if err == nil {
		v.edited = record
	}
	return record, err
}

func editedContext(v *request, name string) (wire.ContextDetail, error) {
	return readEdited(v, func(ctx context.Context) (wire.ContextDetail, error) { return v.api.Context(ctx, name) })
}

func editedPolicy(v *request, name string) (wire.Policy, error) {
	return readEdited(v, func(ctx context.Context) (wire.Policy, error) { return v.api.Policy(ctx, name) })
}

func editedSecret(v *request, name string) (wire.SecretMetadata, error) {
	return readEdited(v, func(context.Context) (wire.SecretMetadata, error) { return secretMetadata(v, name) })
}

func editedUser(v *request, id string) (wire.User, error) {
	return readEdited(v, func(ctx context.Context) (wire.User, error) { return v.api.User(ctx, id) })
}
