// Package console is what people see of the appliance in a browser: pages below /console and the page for user codes at /device.
//
// It asks the API of its node for everything, as the person who looks at a page, through the SDK and without a connection
// (transport.go). So it can do nothing that the API cannot, each right is decided and each act recorded in the one place for it, and
// a page has no way to the engine.
//
//	browser -> Console.ServeHTTP -> a view (views.go) or an operation (operations.go) -> api/client -> api.Server -> engine
//
// A view returns a page, which is made of a few kinds of sections (page.go). One template shows all pages. An operation is a row of a table:
// its fields, what it would do counted from live data, the command that does the same, and the call. Every operation works without scripts.
//
// DESIGN.md has the design language and the rules for new pages.
package console
