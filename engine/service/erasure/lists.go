package erasure

import (
	"context"
	"iter"

	"cryptoserve/engine/record/keys"
)

// ForList returns a function that dates the records of one response, which is not safe for concurrent use. Records
// without a scheduled destruction cost nothing. The others share queries: following must iterate over the records that
// the list is likely to ask for after the given one.
func ForList[R any](ctx context.Context, s *Service, following func(*R) iter.Seq[*R]) func(*R) Date {
	var dates map[any]Date

	return func(record *R) Date {
		d := storedDestruction(record)
		if d.kind == keys.NoDestruction {
			return Date{}
		}
		if date, known := dates[record]; known {
			return date
		}

		batch := []any{record}
		for next := range following(record) {
			if batch = append(batch, next); len(batch) == BatchSize {
				break
			}
		}

		dates = s.Dates(ctx, d.tenant, batch)
		return dates[record]
	}
}

// Last returns the date of the record that is erased last.
func (s *Service) Last(ctx context.Context, tenant string, records []any) (last Date) {
	dates := s.Dates(ctx, tenant, records)
	for _, record := range records {
		if date := dates[record]; date.At > last.At {
			last = date
		}
	}
	return last
}
