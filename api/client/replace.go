package client

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"cryptoserve/api/omission"
	"cryptoserve/api/wire"
)

type baseKey struct{}

// WithBase returns a context for an update whose request is an edited copy of a stored record: a wire.Context,
// wire.Application or wire.Settings. The client then sends an explicit empty value for each protection of that record
// that is empty in the request. Without WithBase, a zero field is omitted, and the server rejects the update if that
// would weaken a protection.
func WithBase(ctx context.Context, stored any) context.Context {
	return context.WithValue(ctx, baseKey{}, stored)
}

// isReplacement reports whether a request body replaces a record that has optional members.
func isReplacement(body any) bool {
	switch body.(type) {
	case wire.ChangeContextRequest, wire.ChangeApplicationRequest, wire.ChangeSettingsRequest, wire.PolicySpec:
		return true
	default:
		return false
	}
}

// replace executes a replacement. If a node of an earlier release rejects a part of it, the request is repeated in the
// form which that node expects.
func replace[T any](ctx context.Context, c *Client, op operation) (answer T, err error) {
	request, requestErr := omission.Of(op.body)
	stored, storedErr := omission.Of(ctx.Value(baseKey{}))
	if err := errors.Join(requestErr, storedErr); err != nil {
		return answer, fmt.Errorf("client: encode request: %w", err)
	}

	if omission.Fill(request, stored) {
		op.body = request
	}
	answer, err = execute[T](ctx, c, op)

	op.body = request
	if rejectsField(err, "revision") { // an application or policy was read from a node that is already upgraded
		delete(request, "revision")
		answer, err = execute[T](ctx, c, op)
	}
	if !errors.Is(err, ErrMalformed) {
		return answer, err
	}

	removed := removeEmptyObjects(request)
	if len(removed) == 0 {
		return answer, err
	}

	answer, repeatErr := execute[T](ctx, c, op)
	if rejectsField(repeatErr, removed...) { // the node wants the empty objects, so the first error had another cause
		return answer, err
	}
	return answer, repeatErr
}

// removeEmptyObjects removes the objects that earlier releases clear only by omission, and returns their paths.
func removeEmptyObjects(request omission.Document) (paths []string) {
	remove := func(parent omission.Document, prefix, name string) {
		if member, ok := parent[name].(omission.Document); ok && omission.IsEmpty(member) {
			delete(parent, name)
			paths = append(paths, prefix+name)
		}
	}

	remove(request, "", "layers")
	remove(request, "", "decrypt_budget")
	for _, list := range []string{"grants", "prefix_grants"} {
		grants, _ := request[list].([]any)
		for i, grant := range grants {
			remove(grant.(omission.Document), fmt.Sprintf("%s[%d].", list, i), "budget")
		}
	}
	return paths
}

// rejectsField reports whether err rejects one of the named members of a request.
func rejectsField(err error, names ...string) bool {
	rejection, ok := errors.AsType[*Error](err)
	return ok && slices.ContainsFunc(rejection.Fields, func(f wire.ProblemField) bool { return slices.Contains(names, f.Field) })
}
