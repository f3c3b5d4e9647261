//go:build !unix && !windows

package filelock

func open(string) (*Lock, error) { return &Lock{}, nil }

func (*Lock) try() error { return nil }

func (*Lock) unlock() {}
