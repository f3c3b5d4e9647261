//go:build indicator

package server

import (
	"net/http"
	_ "unsafe" // for linkname
)

// The runtime keeps the service indicator of the Go Cryptographic Module for each goroutine. Go does not export it, so
// this file links only with -checklinkname=0; see TestServiceIndicator.

//go:linkname getIndicator crypto/internal/fips140.getIndicator
func getIndicator() uint8

//go:linkname setIndicator crypto/internal/fips140.setIndicator
func setIndicator(uint8)

// Indicator is a state of the service indicator.
type Indicator uint8

// The states, as in crypto/internal/fips140/indicator.go. NotApproved lasts until the next reset.
const (
	NoService Indicator = iota
	NotApproved
	Approved
)

// ReportIndicator sends the service indicator of each request with a Report-Indicator header to the channel. Call it
// before Serve.
func (s *Server) ReportIndicator(to chan<- Indicator) {
	next := s.http.Handler
	s.http.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		setIndicator(uint8(NoService))
		defer func() {
			if r.Header.Get("Report-Indicator") != "" {
				to <- Indicator(getIndicator())
			}
		}()
		next.ServeHTTP(w, r)
	})
}
