// Package console implements the web console under /console and the device login page at /device.
//
// The console is a server-rendered API client. It calls its own node's API in process (transport.go) with the signed-in
// user's session and has no direct access to the engine. Authorization and auditing therefore work as they do for any
// other client.
//
//	browser -> Console.ServeHTTP -> view (views.go) or operation (operations.go) -> api/client -> api/server -> engine
//
// A view returns a page built from a small set of components (page.go), and a single template renders all pages. An
// operation declares a form, a preview of its effects, its CLI command and the API call. Operations work
// without JavaScript.
//
// DESIGN.md describes the components and the rules for new pages.
package console
