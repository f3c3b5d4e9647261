//go:build !linux

package testenv

import "errors"

var errNotLinux = errors.New("the test supports only Linux")

func probeMount() error      { return errNotLinux }
func probeNetworks() error   { return errNotLinux }
func probeSwitchUser() error { return errNotLinux }
func probeInspect() error    { return errNotLinux }
