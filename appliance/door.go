package appliance

import (
	"context"
	"errors"
	"net"
	"time"

	"cryptoserve/api/localnode"
	"cryptoserve/api/wire"
	"cryptoserve/appliance/internal/host"
)

// door is the address of the API, which stays open while a node that was closed becomes one that serves: whoever connects meanwhile, such as a
// browser on its way to the sign-in, waits and is not refused.
type door struct {
	listen    string // of the configuration
	listeners []net.Listener
	reached   string
}

// openDoor opens the address of the API, or returns it when it is open already.
func (n *node) openDoor(ctx context.Context) (*door, error) {
	if d := n.door; d != nil {
		n.door = nil
		if d.listen == n.cfg.Listen {
			d.reached = n.cfg.BoundAddress(d.listeners)
			return d, nil
		}
		if err := d.Close(); err != nil { // another address was chosen
			return nil, err
		}
	}
	listeners, err := host.Listen(ctx, n.cfg.Listen)
	if err != nil {
		return nil, err
	}
	return &door{listen: n.cfg.Listen, listeners: listeners, reached: n.cfg.BoundAddress(listeners)}, nil
}

// access returns the addresses of the API for datadir.AccessFile.
func (d *door) access() wire.SetupAccess {
	return wire.SetupAccess{Server: "https://" + d.reached, Address: localnode.Address(d.listeners[0].Addr().String())}
}

// Close closes what the next server did not close.
func (d *door) Close() error {
	var errs []error
	for _, l := range d.listeners {
		if err := l.Close(); !errors.Is(err, net.ErrClosed) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// staying is a listener for a server after which another one goes on: its Close ends Accept alone.
type staying struct{ *net.TCPListener }

func (l staying) Close() error { return l.SetDeadline(time.Unix(1, 0)) }

// lent returns the listeners for a server after which another one goes on.
func (d *door) lent() []net.Listener {
	var list []net.Listener
	for _, l := range d.listeners {
		list = append(list, staying{l.(*net.TCPListener)}) // host.ListenTCP makes them
	}
	return list
}

// back makes the listeners usable again, after the server that had them.
func (d *door) back() error {
	var errs []error
	for _, l := range d.listeners {
		errs = append(errs, l.(*net.TCPListener).SetDeadline(time.Time{}))
	}
	return errors.Join(errs...)
}
