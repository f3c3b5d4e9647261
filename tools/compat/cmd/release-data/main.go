// Command release-data records the stored data of a release for the compatibility tests. tools/release-data.sh runs it.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"

	"cryptoserve/tools/compat"
)

func main() {
	r := compat.Recorder{Log: func(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }}
	flag.StringVar(&r.Daemon, "daemon", "", "the released cryptoserved")
	flag.StringVar(&r.Command, "command", "", "the released cryptoserve")
	flag.StringVar(&r.Legacy, "legacy", "tools/cryptoserve/testdata/daemon/legacy.txtar", "what import-legacy reads")
	out := flag.String("out", "", "the archive to write")
	flag.Parse()
	if err := run(r, *out); err != nil {
		fmt.Fprintln(os.Stderr, "release-data:", err)
		os.Exit(1)
	}
}

func run(r compat.Recorder, out string) error {
	dir, err := os.MkdirTemp("", "release-data")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	r.Work = dir
	raw, err := r.Record(context.Background())
	if err != nil {
		return err
	}
	return os.WriteFile(out, raw, 0o644) // #nosec G306 -- test data
}
