package hsm

import (
	"context"
	"errors"
	"fmt"
	"io"
	"syscall"
	"text/tabwriter"
	"time"

	"cryptoserve/engine/fault"
)

// Outage is how the Token bore one fault.
type Outage struct {
	Fault string
	// Noticed is how long it took until the Token refused operations; zero when it mended the fault without that.
	Noticed time.Duration
	// Back is how long it took, from the fault on, until the token worked again.
	Back time.Duration
}

// drills are the faults that can be caused from here.
var drills = []struct {
	name  string
	cause func(*Token, context.Context) error
}{
	{"the module's process is killed", signalHelper(syscall.SIGKILL)},
	{"the module hangs", signalHelper(syscall.SIGSTOP)},
	{"every session and the login are lost", func(t *Token, ctx context.Context) error {
		return t.exclusively(ctx, "hsm.Drill", func(all []*session) (err error) {
			for _, s := range all {
				err = errors.Join(err, t.module.CloseSession(s.handle))
			}
			return err
		})
	}},
}

// signalHelper returns a fault that sends a signal to the PKCS#11 helper process and waits until the failure is
// detected.
func signalHelper(s syscall.Signal) func(*Token, context.Context) error {
	return func(t *Token, ctx context.Context) error {
		health := t.health.Load()
		if err := t.process.Signal(s); err != nil {
			return err
		}
		select {
		case <-health.changed:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Drill causes each fault that can be caused from here, one after the other, and tells how long the token was away. Run must be running,
// and nobody else should use the Token. Other processes that use the same token notice the logins at most.
func (t *Token) Drill(ctx context.Context) (outages []Outage, err error) {
	const op = "hsm.Drill"
	if t.process == nil {
		return nil, fault.New(fault.Conflict, op, "the module runs in this process, which would not survive the drill")
	}
	for _, d := range drills {
		health, begin := t.health.Load(), time.Now()
		noticed := make(chan time.Duration, 1)
		go func() {
			<-health.changed // by Close at the latest
			noticed <- time.Since(begin)
		}()
		if err := d.cause(t, ctx); err != nil {
			return outages, fault.Wrap(fault.HSMUnavailable, op, "the fault could not be caused: "+d.name, err)
		}
		for err := t.checkOperational(ctx); err != nil; err = t.checkOperational(ctx) {
			h := t.health.Load()
			if ctx.Err() != nil || h.pinRejected || h.closed {
				return outages, fault.Wrap(fault.HSMUnavailable, op, "the token did not come back from this: "+d.name, err)
			}
			if h.down() {
				select {
				case <-h.changed:
				case <-ctx.Done():
				}
			}
		}
		o := Outage{Fault: d.name, Back: time.Since(begin)}
		select {
		case o.Noticed = <-noticed:
		default:
		}
		outages = append(outages, o)
	}
	return outages, nil
}

// checkOperational uses the master key, or the random generator of a token without one.
func (t *Token) checkOperational(ctx context.Context) error {
	if t.keys.Load() == nil {
		_, err := t.Random(ctx, 1)
		return err
	}
	key, err := t.Expand(ctx, []byte("cryptoserve/drill"), 32)
	key.Destroy()
	return err
}

// WriteOutages writes the outcome of a drill for a person to read.
func WriteOutages(w io.Writer, outages []Outage) error {
	tw := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
	_, _ = fmt.Fprintln(tw, "fault\tnoticed after\tback after") // Flush returns the error
	for _, o := range outages {
		noticed := "mended at once"
		if o.Noticed > 0 {
			noticed = o.Noticed.Round(time.Millisecond).String()
		}
		_, _ = fmt.Fprintf(tw, "%s\t%s\t%v\n", o.Fault, noticed, o.Back.Round(time.Millisecond))
	}
	return tw.Flush()
}
