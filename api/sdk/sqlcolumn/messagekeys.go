package sqlcolumn

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"cryptoserve/api/wire"
)

const (
	// maxMessageKeyWait covers a lifetime of one minute and issuingLag.
	maxMessageKeyWait = 80 * time.Second
	// issuingLag is how long a node that misses a rotation can continue to issue the replaced version's message keys.
	issuingLag = 15 * time.Second
	// clockMargin allows for a local clock that is ahead of the node's.
	clockMargin = time.Minute
)

var (
	// ErrMessageKeysValid means that Rewrap or CountVersions did not start, because applications can still write
	// under a replaced key version. The error's text says when to try again.
	ErrMessageKeysValid = errors.New("applications may still write with message keys of a replaced key version")
	// ErrRotated means that CountVersions discarded its result.
	ErrRotated = errors.New("the context's key was rotated during the count; rewrap the column and count again")
)

// contextReader is the part of *client.Client that describes a context.
type contextReader interface {
	Context(ctx context.Context, name string) (wire.ContextDetail, error)
}

// awaitMessageKeys returns the ID of a context's active key version, once no application can write under another.
func awaitMessageKeys(ctx context.Context, node contextReader, name string) (activeKey string, err error) {
	var waited time.Duration
	for {
		detail, err := node.Context(ctx, name)
		if err != nil {
			return "", fmt.Errorf("read context %s: %w", name, err)
		}

		remaining := replacedKeysLifetime(&detail)
		if remaining <= 0 {
			return detail.KeyID, nil
		}

		waited += remaining
		if waited > maxMessageKeyWait {
			expiry := time.Now().Add(remaining + time.Second).UTC().Format(time.RFC3339)
			return "", fmt.Errorf("%w; try again in %s, at %s", ErrMessageKeysValid, remaining, expiry)
		}

		slog.WarnContext(ctx, "CryptoServe is waiting for the message keys of a replaced key version to expire",
			"context", name, "wait", remaining)
		select {
		case <-time.After(remaining):
		case <-ctx.Done():
			return "", fmt.Errorf("wait for message keys to expire: %w", ctx.Err())
		}
	}
}

// replacedKeysLifetime returns how long message keys of a replaced version remain valid. If the node does not report
// that, it estimates the time from the last rotation and the current lifetime.
func replacedKeysLifetime(detail *wire.ContextDetail) time.Duration {
	if detail.MessageKeysExpireIn != nil {
		return time.Duration(*detail.MessageKeysExpireIn) * time.Second
	}
	if detail.ClientKeySeconds == 0 || len(detail.Versions) < 2 {
		return 0
	}

	lifetime := time.Duration(detail.ClientKeySeconds)*time.Second + issuingLag + clockMargin
	rotated, err := time.Parse(time.RFC3339, detail.Versions[0].CreatedAt)
	if err != nil {
		return lifetime
	}
	return time.Until(rotated.Add(lifetime)).Round(time.Second)
}

// countSettled runs a count while applications can write only under the context's active key version.
func countSettled(
	ctx context.Context, node contextReader, name string, count func() (map[string]int, error),
) (map[string]int, error) {
	activeKey, err := awaitMessageKeys(ctx, node, name)
	if err != nil {
		return nil, err
	}

	counts, err := count()
	if err != nil {
		return nil, err
	}

	detail, err := node.Context(ctx, name)
	if err != nil {
		return nil, fmt.Errorf("read context %s: %w", name, err)
	}
	if detail.KeyID != activeKey {
		return nil, ErrRotated
	}
	return counts, nil
}
