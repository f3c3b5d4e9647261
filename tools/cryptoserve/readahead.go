package main

import (
	"context"
	"sync"
)

// readAhead passes each value from produce to consume, in order. While consume runs, produce prepares at most one
// further value. An error of produce is returned only after all earlier values have been consumed. An error of consume
// cancels produce.
func readAhead[T any](
	ctx context.Context, produce func(ctx context.Context, emit func(T) error) error, consume func(T) error,
) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	values := make(chan T)
	emit := func(value T) error {
		select {
		case values <- value:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}

	var producer sync.WaitGroup
	var produceErr error
	producer.Go(func() {
		defer close(values)
		produceErr = produce(ctx, emit)
	})

	for value := range values {
		if err := consume(value); err != nil {
			cancel()
			producer.Wait()
			return err
		}
	}
	return produceErr
}
