//go:build unix

package credentials

import "io/fs"

func accessibleToOthers(info fs.FileInfo) bool {
	const others = 0o077
	return info.Mode().Perm()&others != 0
}
