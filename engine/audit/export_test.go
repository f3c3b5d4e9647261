package audit

import (
	"context"
)

// Search looks through the log in a folder, the newest records first. When there is no time for more it says how far it
// got. It reads the records alone, and no index.
func Search(ctx context.Context, dir string, q Query) (SearchResult, error) {
	segments := &segmentList{dir: dir}
	if err := segments.reconcile(context.WithoutCancel(ctx)); err != nil {
		return SearchResult{}, err
	}
	return searchUntil(ctx, searchDeadline(ctx), segments, nil, q)
}
