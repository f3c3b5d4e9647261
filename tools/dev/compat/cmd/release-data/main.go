// Command release-data records the stored data of a release for the compatibility tests. tools/dev/release-data.sh runs
// it. The arguments name the archives to record.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"cryptoserve/tools/dev/compat"
)

func main() {
	r := compat.Recorder{Log: func(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }}
	flag.StringVar(&r.Daemon, "daemon", "", "`path` to the released cryptoserved binary")
	flag.StringVar(&r.Command, "command", "", "`path` to the released cryptoserve binary")
	flag.StringVar(&r.Legacy, "legacy", "tools/cryptoserve/testdata/daemon/legacy.txtar", "txtar `file` with the input for 'cryptoserve import-legacy'")
	out := flag.String("out", "", "write the node archives to this `directory`")
	flag.Parse()
	for _, node := range flag.Args() {
		if err := run(r, node, *out); err != nil {
			fmt.Fprintf(os.Stderr, "release-data: %s: %v\n", node, err)
			os.Exit(1)
		}
	}
}

func run(r compat.Recorder, node, out string) error {
	dir, err := os.MkdirTemp("", "release-data")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	r.Work = dir
	raw, err := r.Record(context.Background(), node)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(out, node), raw, 0o644) // #nosec G306 -- test data
}
