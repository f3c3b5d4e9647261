package sdk

import (
	"context"

	"cryptoserve/api/client"
)

// WithLabel returns a context whose requests tell the audit log on whose behalf the application acts, such as
// "user-1042". Nodes do not verify labels. See client.WithLabel for the valid ones.
//
// The label applies to every call that takes the context, including those of package sqlcolumn. It does not apply to the
// operations of a crypto.Signer or crypto.Decrypter, which take none. Seal and Open send no request, and so leave no
// record, while they use a cached message key.
func WithLabel(ctx context.Context, label string) (context.Context, error) {
	return client.WithLabel(ctx, label)
}
