package main

import (
	"errors"
	"io"
	"net"
	"os"

	"golang.org/x/sys/unix"
)

// serveControl serves the channels that arrive on a control socket, until it closes.
//
// The first channel comes from the process that started the helper, and determines the settings. Any other may come
// from a worker with fewer privileges, which must not choose a path or a server.
func serveControl(control int) error {
	first, err := acceptChannel(control)
	if err != nil {
		return err
	}

	h := new(helper)
	if err := h.start(first); err != nil {
		return errors.Join(err, first.Close())
	}

	for {
		conn, err := acceptChannel(control)
		switch {
		case errors.Is(err, errMalformed):
			continue // other workers depend on this helper
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}

		go h.serveAndClose(conn, conn)
	}
}

// acceptChannel returns errMalformed for a message without a usable channel, and io.EOF after the last message.
func acceptChannel(control int) (net.Conn, error) {
	rights := make([]byte, unix.CmsgSpace(4))
	for {
		n, size, _, _, err := unix.Recvmsg(control, make([]byte, 1), rights, unix.MSG_CMSG_CLOEXEC)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return nil, err
		case n == 0 && hungUp(control):
			return nil, io.EOF
		}

		return receivedConn(rights[:size])
	}
}

// hungUp distinguishes the end of the messages from an empty message.
func hungUp(control int) bool {
	state := []unix.PollFd{{Fd: int32(control), Events: unix.POLLRDHUP}} // #nosec G115 -- descriptors have 32 bits
	_, err := unix.Poll(state, 0)
	return err == nil && state[0].Revents&unix.POLLRDHUP != 0
}

func receivedConn(rights []byte) (net.Conn, error) {
	messages, err := unix.ParseSocketControlMessage(rights)
	if err != nil || len(messages) != 1 {
		return nil, errMalformed
	}

	fds, err := unix.ParseUnixRights(&messages[0])
	if err != nil || len(fds) == 0 {
		return nil, errMalformed
	}
	for _, surplus := range fds[1:] {
		_ = unix.Close(surplus)
	}

	file := os.NewFile(uintptr(fds[0]), "channel") // #nosec G115 -- descriptors are not negative
	defer func() { _ = file.Close() }()            // FileConn duplicates it

	conn, err := net.FileConn(file)
	if err != nil {
		return nil, errMalformed
	}
	return conn, nil
}
