package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/interview"
	"cryptoserve/api/wire"
)

// interview asks every setup question and validates the answers with check(). It then repeats each question whose
// answer was rejected.
func (a *app) interview(ctx context.Context, questions []interview.Question, check func(context.Context, wire.FirstRun) error) (wire.FirstRun, error) {
	in := interview.New()
	lines := bufio.NewReader(io.LimitReader(a.stdin, setupBytes))
	for open := questions; ; {
		for _, q := range open {
			text, err := a.promptAnswer(ctx, lines, &q)
			if err != nil {
				return in, err
			}
			q.Apply(&in, text)
		}
		err := check(ctx, in)
		var refused *client.Error
		if !errors.As(err, &refused) || len(refused.Fields) == 0 {
			return in, err
		}
		if open = interview.RejectedQuestions(questions, refused.Fields); len(open) == 0 {
			return in, err
		}
		for _, f := range refused.Fields {
			a.note("%s: %s", stripControlChars(f.Field), stripControlChars(f.Detail))
		}
	}
}

// promptAnswer repeats a question until it has an answer or ctx is canceled.
func (a *app) promptAnswer(ctx context.Context, lines *bufio.Reader, q *interview.Question) (string, error) {
	for {
		_, _ = fmt.Fprintf(a.stderr, "%s. %s\n  [%s] ", q.Name, q.Consequence, q.Default) // best effort
		type read struct {
			line string
			err  error
		}
		typed := make(chan read, 1)
		go func() {
			line, err := lines.ReadString('\n')
			typed <- read{line, err}
		}()
		select {
		case <-ctx.Done():
			return "", context.Cause(ctx)
		case r := <-typed:
			if text := strings.TrimSpace(r.line); text != "" {
				return text, nil
			}
			if r.err != nil {
				return "", fmt.Errorf("read the answer: %w", errors.Join(io.ErrUnexpectedEOF, r.err))
			}
			if q.Default != "" {
				return q.Default, nil
			}
		}
	}
}
