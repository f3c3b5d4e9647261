package wire

// Values of HealthReport.Status. HealthUnknown is also the NodeHealth.State of a node that did not report.
const (
	HealthHealthy  = "healthy"
	HealthProblems = "problems"
	HealthUnknown  = "unknown"
)
