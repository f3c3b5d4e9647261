// Package docs embeds the manual, without the pages for contributors. Only the server's main package imports it, so
// that editing a page recompiles no other package.
package docs

import "embed"

// Files holds the pages and their images.
//
//go:embed README.md develop images operate reference runbooks security start
var Files embed.FS
