package console

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// A write or a stream has two audit records on one node: its start and its outcome. Request IDs do not suffice to pair
// them, because clients and periodic tasks reuse those. Both records also tell when their request arrived.

const (
	resultStarted = "started"
	// arrivalToleranceUS covers the rounding of a record's latency, and the time between two clock readings.
	arrivalToleranceUS = 10
	// untimedDuration is how long an action whose records have no latency is assumed to take at most.
	untimedDuration = time.Minute
	// maxCarriedOutcomes keeps a page's URL below 4 KB. The start of any further outcome gets a row of its own.
	maxCarriedOutcomes = 50
)

// actionMark identifies the action that an audit record belongs to.
type actionMark struct {
	request, resource string // digests
	arrivalUS         int64  // Unix time
	timed             bool   // the record has a latency; otherwise arrivalUS is the record's own time
}

func recordTimeUS(r *wire.AuditRecord) int64 {
	at, _ := time.Parse(time.RFC3339Nano, r.Time) // the log writes only valid times
	return at.UnixMicro()
}

func markOf(r *wire.AuditRecord) actionMark {
	return actionMark{
		request:   digest([]string{r.Node, r.Tenant, r.RequestID, r.Action}),
		resource:  digest(r.Resource),
		arrivalUS: recordTimeUS(r) - r.LatencyUS,
		timed:     r.LatencyUS > 0,
	}
}

func (m actionMark) arrivedWith(other actionMark) bool {
	return max(m.arrivalUS-other.arrivalUS, other.arrivalUS-m.arrivalUS) <= arrivalToleranceUS
}

// openOutcomes holds the outcomes whose start has not been seen yet, newest first.
type openOutcomes []actionMark

// take removes the outcome of a start record, and reports whether there was one.
func (o *openOutcomes) take(r *wire.AuditRecord) bool {
	start := markOf(r)

	// An outcome may name a resource that the action has created. Concurrent periodic tasks differ only in theirs.
	needsResource := r.Kind == rbac.KindAppliance.String() && r.Resource != ""

	for i, end := range slices.Backward(*o) {
		sameResource := end.resource == start.resource
		sameArrival := end.arrivedWith(start)

		matches := sameResource && !start.timed
		if end.timed {
			matches = sameArrival && (sameResource || !needsResource)
		}

		if matches && end.request == start.request {
			*o = slices.Delete(*o, i, i+1)
			return true
		}
	}
	return false
}

// runningAt returns the outcomes whose start can be older than the given record.
func (o openOutcomes) runningAt(r *wire.AuditRecord) (running openOutcomes) {
	at := recordTimeUS(r)
	for _, end := range o {
		earliest := end.arrivalUS - arrivalToleranceUS
		if !end.timed {
			earliest -= untimedDuration.Microseconds()
		}

		if earliest <= at && len(running) < maxCarriedOutcomes {
			running = append(running, end)
		}
	}
	return running
}

const markFormat = "%s %s %x %t"

// encode returns the outcomes as a query parameter.
func (o openOutcomes) encode() string {
	var marks []string
	for _, m := range o {
		marks = append(marks, fmt.Sprintf(markFormat, m.request, m.resource, m.arrivalUS, m.timed))
	}
	return strings.Join(marks, ".")
}

// decodeOutcomes is the inverse of encode. It skips damaged parts, which can only add rows to a page.
func decodeOutcomes(parameter string) (o openOutcomes) {
	for part := range strings.SplitSeq(parameter, ".") {
		var m actionMark
		_, err := fmt.Sscanf(part, markFormat, &m.request, &m.resource, &m.arrivalUS, &m.timed)
		if err == nil && len(o) < maxCarriedOutcomes {
			o = append(o, m)
		}
	}
	return o
}
