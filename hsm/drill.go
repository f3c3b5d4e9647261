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

// Outage records how long the HSM was unavailable after Drill injected one fault.
type Outage struct {
	Fault string
	// Noticed is the time from the fault until the HSM was marked down. It is zero if the Token recovered without
	// marking the HSM down.
	Noticed time.Duration
	// Back is the time from the fault until operations succeeded again.
	Back time.Duration
}

// drills lists the faults that can be injected without access to the device.
var drills = []struct {
	name  string
	cause func(*Token, context.Context) error
}{
	{"PKCS#11 helper process killed", signalHelper(syscall.SIGKILL)},
	{"PKCS#11 module hangs", signalHelper(syscall.SIGSTOP)},
	{"all sessions and the login lost", func(t *Token, ctx context.Context) error {
		return t.exclusively(ctx, "hsm.Drill", func(all []*session) (err error) {
			for _, s := range all {
				err = errors.Join(err, t.module.CloseSession(s.handle))
			}
			return err
		})
	}},
}

// signalHelper returns a function that injects a fault by sending signal s to the PKCS#11 helper process. The function
// waits until the Token detects the failure.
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

// Drill injects each fault listed in drills, one at a time, and measures the resulting outage. Token.Run must be
// running, and the Token should be otherwise idle. The only effect on other processes that use the same HSM is the
// extra logins.
func (t *Token) Drill(ctx context.Context) (outages []Outage, err error) {
	const op = "hsm.Drill"
	if t.process == nil {
		return nil, fault.New(fault.Conflict, op, "the drill requires a PKCS#11 helper process, but the module is "+
			"loaded in-process")
	}
	for _, d := range drills {
		health, begin := t.health.Load(), time.Now()
		noticed := make(chan time.Duration, 1)
		go func() {
			<-health.changed // closed by Close at the latest
			noticed <- time.Since(begin)
		}()
		if err := d.cause(t, ctx); err != nil {
			return outages, fault.Wrap(fault.HSMUnavailable, op, "failed to inject fault: "+d.name, err)
		}
		for err := t.checkOperational(ctx); err != nil; err = t.checkOperational(ctx) {
			h := t.health.Load()
			if ctx.Err() != nil || h.pinRejected || h.closed {
				return outages, fault.Wrap(fault.HSMUnavailable, op, "the HSM did not recover from the injected fault: "+d.name, err)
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

// checkOperational tests whether the HSM works by deriving a key from the master key. If no keys are loaded, it reads a
// random byte instead.
func (t *Token) checkOperational(ctx context.Context) error {
	if t.keys.Load() == nil {
		_, err := t.Random(ctx, 1)
		return err
	}
	key, err := t.Expand(ctx, []byte("cryptoserve/drill"), 32)
	key.Destroy()
	return err
}

// WriteOutages writes the results of a drill as a table.
func WriteOutages(w io.Writer, outages []Outage) error {
	tw := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
	_, _ = fmt.Fprintln(tw, "fault\tdetected after\trecovered after") // Flush returns the error
	for _, o := range outages {
		noticed := "no outage"
		if o.Noticed > 0 {
			noticed = o.Noticed.Round(time.Millisecond).String()
		}
		_, _ = fmt.Fprintf(tw, "%s\t%s\t%v\n", o.Fault, noticed, o.Back.Round(time.Millisecond))
	}
	return tw.Flush()
}
