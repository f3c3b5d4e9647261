package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/userfile"
)

const (
	// batchItems and batchBytes bound one request of a batch: the server takes 1,000 items and 16 MiB.
	batchItems = 1000
	batchBytes = 8 << 20
	// lineBytes is the longest line: the largest frame that a request can hold.
	lineBytes = 15 << 20
)

// batchOptions are the options of the commands that go through lines.
type batchOptions struct {
	context, out string
	quiet        bool
}

func (o *batchOptions) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&o.context, "context", "", "`name` of the context (required)")
	flags.StringVarP(&o.out, "out", "o", "", "write the results to a `file` (replaced in one step; mode 0600 if it is new) instead of standard output")
	flags.BoolVarP(&o.quiet, "quiet", "q", false, "show no progress")
	markRequired(cmd, "context")
}

// forEachBatch goes through the lines of an input in groups that fit into one request. handle gets the number of the group's first
// line, counted from 1. bar shows how far it is.
func (a *app) forEachBatch(ctx context.Context, args []string, bar *progressBar, handle func(first int, group [][]byte) error) error {
	defer bar.finish()
	in, name := a.stdin, "standard input"
	if len(args) > 0 && args[0] != "-" {
		f, err := userfile.Open(ctx, args[0])
		if err != nil {
			return fmt.Errorf("read %s: %w", args[0], err)
		}
		defer func() { _ = f.Close() }() // only read
		in, name = f, args[0]
	}
	text, err := userfile.Reader(&contextReader{ctx: ctx, r: io.TeeReader(in, bar)})
	if err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}
	scanner := bufio.NewScanner(text)
	scanner.Buffer(make([]byte, 0, 64<<10), lineBytes)
	scanner.Split(userfile.SplitLines)
	var group [][]byte
	size, first, number := 0, 1, 0
	for scanner.Scan() {
		number++
		if len(group) == batchItems || len(group) > 0 && size+len(scanner.Bytes()) > batchBytes {
			if err := handle(first, group); err != nil {
				return err
			}
			group, size, first = nil, 0, number
		}
		group = append(group, bytes.Clone(scanner.Bytes()))
		size += len(scanner.Bytes())
	}
	if err := scanner.Err(); err != nil {
		if errors.Is(err, bufio.ErrTooLong) {
			err = fmt.Errorf("line %d has more than %d bytes", number+1, lineBytes)
		}
		return fmt.Errorf("read %s: %w", name, withoutPath(err))
	}
	if len(group) == 0 {
		return nil
	}
	return handle(first, group)
}

// batchCounts counts what became of the items of all groups.
type batchCounts struct{ succeeded, failed int }

// err says that some items failed. Their results are written all the same.
func (t *batchCounts) err() error {
	if t.failed == 0 {
		return nil
	}
	return &hintError{
		err:  fmt.Errorf("%d of %d items failed", t.failed, t.succeeded+t.failed),
		hint: "the results say which and why; send those again",
	}
}

const batchHelp = `The input has a JSON object on each line, and the output one for each, in the same order:

`

func (a *app) batchCommand() *cobra.Command {
	return groupCommand("batch", "Encrypt and decrypt many items", []*cobra.Command{a.batchEncryptCommand(), a.batchDecryptCommand()})
}

func (a *app) batchEncryptCommand() *cobra.Command {
	var o batchOptions
	cmd := &cobra.Command{
		Use: "encrypt --context NAME [FILE]", Short: "Encrypt a plaintext on each line",
		Long: `Encrypt each item of FILE, or of standard input, in a context.

` + batchHelp + `  in   {"reference":"row 17","plaintext":"BASE64","associated_data":"BASE64"}
  out  {"reference":"row 17","ciphertext":"BASE64","algorithm":"...","key_id":"...",
        "format":4}
       {"reference":"row 18","error":{"code":"...","detail":"..."}}

Only plaintext is needed. The reference is text or a number, and comes back as text.
Unknown names are refused. Items go to the server up to 1000 at once, any number in all.
The exit code is 1 when an item failed; the others are written all the same.`,
		Example: `  cryptoserve batch encrypt --context user-pii rows.jsonl -o rows.enc.jsonl
  jq -c '{reference: .id, plaintext: (.name | @base64)}' people.json | cryptoserve batch encrypt --context user-pii`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return runBatch(cmd, a, &o, args, encryptItem, func(c *client.Client, ctx context.Context, items []wire.BatchEncryptItem) ([]wire.BatchEncryptResult, int, error) {
				answer, err := c.EncryptBatch(ctx, wire.BatchEncryptRequest{Context: o.context, Items: items})
				a.warn(answer.Warnings)
				return answer.Results, answer.Failed, err
			})
		},
	}
	o.register(cmd)
	return cmd
}

func (a *app) batchDecryptCommand() *cobra.Command {
	var o batchOptions
	cmd := &cobra.Command{
		Use: "decrypt --context NAME [FILE]", Short: "Decrypt a ciphertext on each line",
		Long: `Decrypt each item of FILE, or of standard input, in a context.

` + batchHelp + `  in   {"reference":"row 17","ciphertext":"BASE64","associated_data":"BASE64"}
  out  {"reference":"row 17","plaintext":"BASE64","key_id":"..."}
       {"reference":"row 18","error":{"code":"decrypt-failed","detail":"..."}}

Only ciphertext is needed, so what batch encrypt wrote can be the input. Items go to the
server up to 1000 at once, any number in all. The exit code is 1 when an item failed; the
others are written all the same.`,
		Example: "  cryptoserve batch decrypt --context user-pii rows.enc.jsonl | jq -r '.plaintext | @base64d'",
		RunE: func(cmd *cobra.Command, args []string) error {
			return runBatch(cmd, a, &o, args, decryptItem, func(c *client.Client, ctx context.Context, items []wire.BatchDecryptItem) ([]any, int, error) {
				answer, err := c.DecryptBatch(ctx, wire.BatchDecryptRequest{Context: o.context, Items: items})
				results := make([]any, len(answer.Results))
				for i, r := range answer.Results {
					results[i] = r
					if r.Error == nil {
						results[i] = batchDecryptResult{Reference: r.Reference, Plaintext: append([]byte{}, r.Plaintext...), KeyID: r.KeyID, Rewrap: r.Rewrap}
					}
				}
				return results, answer.Failed, err
			})
		},
	}
	o.register(cmd)
	return cmd
}

// batchDecryptResult is a wire.BatchDecryptResult whose plaintext is there also when it is empty.
type batchDecryptResult struct {
	Reference string `json:"reference,omitempty"`
	Plaintext []byte `json:"plaintext"`
	KeyID     string `json:"key_id,omitempty"`
	Rewrap    bool   `json:"rewrap,omitempty"`
}

// runBatch reads items from lines, sends them in groups and writes a line for each result.
func runBatch[T, R any](
	cmd *cobra.Command, a *app, o *batchOptions, args []string, parse func(text []byte, number int) (T, error),
	send func(c *client.Client, ctx context.Context, items []T) (results []R, failed int, err error),
) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	out, err := a.openSink(o.out)
	if err != nil {
		return err
	}
	defer out.Discard()
	var count batchCounts
	encoder := json.NewEncoder(out)
	encoder.SetEscapeHTML(false)
	err = a.forEachBatch(cmd.Context(), args, a.newProgressBar(o.quiet, "batch", -1), func(first int, group [][]byte) error {
		items, err := parseItems(first, group, parse)
		if err != nil || len(items) == 0 {
			return err
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), a.timeout)
		defer cancel()
		results, failed, err := send(c, ctx, items)
		if err != nil {
			return fmt.Errorf("lines from %d: %w", first, err)
		}
		count.failed += failed
		count.succeeded += len(results) - failed
		for _, result := range results {
			if err := encoder.Encode(result); err != nil {
				return fmt.Errorf("write the result: %w", withoutPath(err))
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := out.Commit(); err != nil {
		return err
	}
	return count.err()
}

// parseItems reads an item from each line and leaves out empty lines.
func parseItems[T any](first int, group [][]byte, parse func(text []byte, number int) (T, error)) ([]T, error) {
	var items []T
	for i, line := range group {
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		item, err := parse(line, first+i)
		if err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	return items, nil
}

// reference is a text or a number, such as the id of a row. It comes back as text.
type reference string

// UnmarshalJSON reads a string or a number, as it is written.
func (r *reference) UnmarshalJSON(text []byte) error {
	switch v := jsontext.Value(text); v.Kind() {
	case '"':
		plain, err := jsontext.AppendUnquote(nil, v)
		*r = reference(plain)
		return err
	case '0':
		*r = reference(text)
		return nil
	default:
		return errors.New("it is neither text nor a number")
	}
}

// batchLine is what every item may have. The results of one command can be the items of another, so their fields may be there too.
type batchLine struct {
	Reference      *reference `json:"reference"`
	ID             *reference `json:"id"` // another name for the reference
	AssociatedData *[]byte    `json:"associated_data"`

	Algorithm any `json:"algorithm"`
	KeyID     any `json:"key_id"`
	Format    any `json:"format"`
	Rewrap    any `json:"rewrap"`
	Error     any `json:"error"`
}

func (l *batchLine) reference() string {
	for _, r := range []*reference{l.Reference, l.ID} {
		if r != nil {
			return string(*r)
		}
	}
	return ""
}

func (l *batchLine) associatedData() []byte {
	if l.AssociatedData == nil {
		return nil
	}
	return *l.AssociatedData
}

const batchHint = "see 'cryptoserve batch encrypt --help' for the form of a line"

// encryptItem reads an item from the line with this number. One without a plaintext is refused: something of another name is meant.
func encryptItem(text []byte, number int) (wire.BatchEncryptItem, error) {
	var l struct {
		batchLine
		Plaintext *[]byte `json:"plaintext"`
	}
	err := userfile.JSONLine(text, number, &l)
	if err == nil && l.Plaintext == nil {
		err = &userfile.Error{Line: number, Problem: `"plaintext" is missing or null`}
	}
	if err != nil {
		return wire.BatchEncryptItem{}, &hintError{err: err, hint: batchHint}
	}
	return wire.BatchEncryptItem{Reference: l.reference(), Plaintext: *l.Plaintext, AssociatedData: l.associatedData()}, nil
}

// decryptItem reads an item from the line with this number. One that failed to be encrypted has no ciphertext and fails again.
func decryptItem(text []byte, number int) (wire.BatchDecryptItem, error) {
	var l struct {
		batchLine
		Ciphertext *[]byte `json:"ciphertext"`
	}
	err := userfile.JSONLine(text, number, &l)
	if err == nil && l.Ciphertext == nil {
		if l.Error == nil {
			err = &userfile.Error{Line: number, Problem: `"ciphertext" is missing or null`}
		}
		l.Ciphertext = new([]byte)
	}
	if err != nil {
		return wire.BatchDecryptItem{}, &hintError{err: err, hint: batchHint}
	}
	return wire.BatchDecryptItem{Reference: l.reference(), Ciphertext: *l.Ciphertext, AssociatedData: l.associatedData()}, nil
}
