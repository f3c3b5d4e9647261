//go:build !unix

package credentials

import "io/fs"

func accessibleToOthers(fs.FileInfo) bool { return false }
