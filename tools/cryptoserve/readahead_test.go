package main

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"
)

func TestReadAheadPreparesOneValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		prepared := make(chan int, 3)
		produce := func(_ context.Context, emit func(int) error) error {
			for value := range cap(prepared) {
				prepared <- value
				if err := emit(value); err != nil {
					return err
				}
			}
			return io.ErrUnexpectedEOF
		}

		var counts []int
		err := readAhead(t.Context(), produce, func(int) error {
			synctest.Wait()
			counts = append(counts, len(prepared))
			return nil
		})
		if want := []int{2, 3, 3}; !slices.Equal(counts, want) || !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("got %v prepared values, then %v; want %v, then the producer's error", counts, err, want)
		}
	})
}

func TestReadAheadDoesNotWaitForIdleInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		produce := func(ctx context.Context, emit func(int) error) error {
			if err := emit(1); err != nil {
				return err
			}
			<-ctx.Done()
			return ctx.Err()
		}

		err := readAhead(t.Context(), produce, func(int) error { return errBrokenPipe })
		if !errors.Is(err, errBrokenPipe) {
			t.Errorf("got %v, want the consumer's error", err)
		}
	})
}
