// Package docs embeds the manual, without the pages for contributors. Only the server's main package imports it, so
// that editing a page recompiles no other package.
package docs

import "embed"

// Files holds the pages and their images. The console derives its navigation from the index, README.md.
//
//go:embed README.md develop images operate reference runbooks security start
var Files embed.FS
