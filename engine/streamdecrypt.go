package engine

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/envelope"
	"cryptoserve/engine/format/stream"
	"cryptoserve/engine/usecase"
)

// maxUnsegmentedFrame is the maximum size of a ciphertext that is not in streaming format, and so must be read into
// memory whole.
const maxUnsegmentedFrame = 17 << 20

// DecryptStream decrypts the ciphertext in src, which may be in streaming format or a single message. Only
// authenticated plaintext is written. A truncated stream is detected only at its end, so the output is complete only if
// DecryptStream returns nil.
func (e *Engine) DecryptStream(
	ctx context.Context, c *usecase.Call, in *StreamRequest, src io.Reader, begin Begin,
) error {
	r := c.Begin(rbac.DecryptStream)
	r.Context = in.Context
	counted := &countingReader{r: src}
	err := e.decryptStream(ctx, c, in, &r, counted, begin)
	if hasFinalResult(&r) { // already audited before the last segment was sent
		return err
	}
	r.In = counted.n
	return e.base.Finish(c, &r, err)
}

func (e *Engine) decryptStream(
	ctx context.Context, c *usecase.Call, in *StreamRequest, r *audit.Record, src *countingReader, begin Begin,
) error {
	// Authorize before reading anything.
	if err := e.base.RetryIfChanged(ctx, c, r, func() error {
		_, err := e.authorize(c, rbac.DecryptStream, in.Context)
		return err
	}); err != nil {
		return err
	}
	f, err := envelope.ReadHeader(src)
	var head []byte
	if err == nil && f.Stream {
		head, err = f.ReadStreamHead(src)
	}
	if err != nil {
		if errors.Is(err, envelope.ErrFrame) {
			return e.failAfterBarrier(ctx, c, decryptFailed(causeFrame))
		}
		return classifyStreamError(err)
	}
	if !f.Stream {
		return e.decryptUnsegmented(ctx, c, in, r, io.MultiReader(bytes.NewReader(f.Prefix()), src), begin)
	}
	var p *plan
	var key []byte
	o := decryptedFrame{frame: f}
	err = e.base.RetryIfChanged(ctx, c, r, func() (err error) {
		if p, err = e.authorize(c, rbac.DecryptStream, in.Context); err == nil {
			key, err = e.beginDecryptStream(ctx, c, in, r, p, &o)
		}
		return err
	})
	if err != nil {
		return err
	}
	defer clear(key)
	return e.decryptSegments(ctx, c, in, r, p, &o, head, key, src, begin)
}

// beginDecryptStream checks limits and policies against a stream's header, and returns the key for its segments.
func (e *Engine) beginDecryptStream(
	ctx context.Context, c *usecase.Call, in *StreamRequest, r *audit.Record, p *plan, o *decryptedFrame,
) ([]byte, error) {
	if err := e.base.ChargeContext(c, p.context.Name, 1); err != nil {
		return nil, err
	}
	if err := e.base.SpendBudget(c, p.context.Name, p.budget, 1, 0); err != nil {
		return nil, err
	}
	f := &o.frame
	if !p.context.KnownAs(f.Context) {
		if _, err := e.authorize(c, rbac.DecryptStream, f.Context); err == nil {
			return nil, contextMismatch(f.Context, p.context.Name)
		}
		return nil, e.decoyDecrypt(f, &DecryptRequest{}, causeContext)
	}
	var err error
	if o.warnings, err = e.checkDecryptPolicies(p, f, int(max(in.Length, sizeUnknown)), r); err != nil {
		return nil, err
	}
	return e.streamKey(ctx, p, o, r)
}

// failAfterBarrier waits for a Raft log barrier and then returns the given error. Other decryption failures wait for a
// barrier too, so response time does not reveal why a decryption failed.
func (e *Engine) failAfterBarrier(ctx context.Context, c *usecase.Call, failure error) error {
	_, err := e.base.RecordsChanged(ctx, c, failure)
	return err
}

func (e *Engine) streamKey(ctx context.Context, p *plan, o *decryptedFrame, r *audit.Record) ([]byte, error) {
	found, cause, err := e.keyForFrame(ctx, p, o)
	if err != nil {
		return nil, err
	}
	if cause != "" || o.legacy {
		found.release()
		return nil, e.decoyDecrypt(&o.frame, &DecryptRequest{}, cmp.Or(cause, causeFrame))
	}
	defer found.release()
	r.KeyID, r.Algorithm, r.Format = o.keyID, string(o.row.Name), o.frame.Format
	key, err := o.frame.StreamKey(found.bytes())
	if err != nil {
		return nil, decryptFailed(causeCommitment)
	}
	return key, nil
}

func (e *Engine) decryptSegments(
	ctx context.Context, c *usecase.Call, in *StreamRequest, r *audit.Record, p *plan, o *decryptedFrame,
	head, key []byte, src *countingReader, begin Begin,
) error {
	info := StreamInfo{
		KeyID: o.keyID, Algorithm: string(o.row.Name), Format: o.frame.Format, Rewrap: o.needsRewrap(p), Length: -1,
		Total: -1, Warnings: o.warnings,
	}
	body := int64(-1)
	if in.Length >= 0 {
		body = in.Length - int64(len(head))
		total, err := stream.PlaintextLength(body)
		if err != nil {
			return e.failAfterBarrier(ctx, c, decryptFailed(causeTag))
		}
		info.Length, info.Total = total, total
	}
	reader, err := newSegmentReader(in, &info, src, body, key, joinBytes(head, in.AssociatedData))
	if err != nil {
		return e.failAfterBarrier(ctx, c, classifyReadError(err))
	}
	// Decrypt the first segment before starting the response, so that a wrong key or wrong associated data yields a
	// normal error response.
	segment, err := reader.Next()
	if err != nil && !errors.Is(err, io.EOF) {
		return e.failAfterBarrier(ctx, c, classifyReadError(err))
	}
	if err := e.base.RecordStart(c, r); err != nil {
		return err
	}
	out, beginErr := begin(info)
	if beginErr != nil {
		return beginErr
	}
	w := &streamWriter{
		w: out, prefixWritten: true, epoch: p.epoch, engine: e, ctx: ctx, call: c, plan: p,
		spend: func(n int) error {
			if in.Length < 0 { // check the policies on the size read so far
				if _, err := e.checkDecryptPolicies(p, &o.frame, src.n, r); err != nil {
					return err
				}
			}
			return e.base.SpendBudget(c, p.context.Name, p.budget, 0, n)
		},
		recheck: func() error { return e.recheckStream(ctx, c, rbac.DecryptStream, p, o.keyID, o.row, r) },
	}
	for err == nil {
		r.Out += len(segment)
		if reader.Done() {
			break
		}
		if _, err := w.Write(segment); err != nil {
			return classifyStreamError(err)
		}
		segment, err = reader.Next()
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return classifyReadError(err)
	}
	// The final segment is authenticated. Write the audit record before releasing its plaintext.
	if err := w.recheckEnd(); err != nil {
		return err
	}
	e.countProcess(o.version)
	if r.In = int(in.Length); in.Length < 0 {
		r.In = src.n
		if err := e.checkFinalSize(c, rbac.DecryptStream, p.context.Name, o.row, in.Length, int64(src.n),
			r); err != nil {
			return err
		}
	}
	if len(segment) > 0 {
		if err := w.spend(len(segment)); err != nil {
			return err
		}
	}
	if err := e.base.Finish(c, r, nil); err != nil {
		return err
	}
	if len(segment) > 0 {
		_, err = w.w.Write(segment)
		return classifyStreamError(err)
	}
	return nil
}

func newSegmentReader(
	in *StreamRequest, info *StreamInfo, src io.Reader, length int64, key, associated []byte,
) (*stream.Reader, error) {
	if in.Range == nil {
		return stream.NewReader(src, key, associated)
	}
	if info.Total >= 0 {
		info.Length = max(min(in.Range.To, info.Total)-in.Range.From, 0)
	}
	return stream.NewRangeReader(src, length, key, associated, in.Range.From, in.Range.To)
}

func classifyReadError(err error) error {
	if errors.Is(err, stream.ErrDamaged) {
		return decryptFailed(causeTag)
	}
	return classifyStreamError(err)
}

// decryptUnsegmented decrypts a ciphertext that is not in streaming format. It reads the whole ciphertext into memory.
func (e *Engine) decryptUnsegmented(
	ctx context.Context, c *usecase.Call, in *StreamRequest, r *audit.Record, src io.Reader, begin Begin,
) error {
	frame, err := readUnsegmented(src)
	if err != nil {
		return err
	}
	var got DecryptResult
	err = e.base.RetryIfChanged(ctx, c, r, func() (err error) {
		got, err = e.decrypt(ctx, c, native{e}, rbac.DecryptStream, &DecryptRequest{
			Context: in.Context, Ciphertext: frame, AssociatedData: in.AssociatedData,
		}, r)
		return err
	})
	if err != nil {
		return err
	}
	defer clear(got.Plaintext)
	total := int64(len(got.Plaintext))
	part := got.Plaintext
	if in.Range != nil {
		if in.Range.From >= total && total > 0 || in.Range.From > total {
			return stream.ErrRange
		}
		part = part[in.Range.From:min(in.Range.To, total)]
	}
	r.In, r.Out = len(frame), len(part)
	if err := e.base.Finish(c, r, nil); err != nil {
		return err
	}
	out, err := begin(StreamInfo{
		KeyID: got.KeyID, Algorithm: r.Algorithm, Format: r.Format, Rewrap: got.Rewrap, Length: int64(len(part)),
		Total: total, Warnings: got.Warnings,
	})
	if err != nil {
		return err
	}
	_, err = out.Write(part)
	return classifyStreamError(err)
}

// readUnsegmented reads a whole ciphertext into memory. The caller is responsible for limiting total memory use across
// requests.
func readUnsegmented(src io.Reader) ([]byte, error) {
	frame, err := io.ReadAll(io.LimitReader(src, maxUnsegmentedFrame+1))
	switch {
	case err != nil:
		return nil, classifyStreamError(err)
	case len(frame) > maxUnsegmentedFrame:
		return nil, fault.New(fault.TooLarge, "engine.stream", "the ciphertext is not in streaming format and "+
			"exceeds the 17 MiB limit for single messages")
	}
	return frame, nil
}

// countingReader counts the bytes read through it.
type countingReader struct {
	r io.Reader
	n int
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.n += n
	return n, err
}

// hasFinalResult reports whether the final audit record was written or attempted.
func hasFinalResult(r *audit.Record) bool {
	return r.Result != audit.ResultUnknown && r.Result != audit.Started
}
