package console

import (
	"math"
	"slices"
	"strconv"
	"time"

	"cryptoserve/api/wire"
)

// chart is a bar chart of a period that ends now.
type chart struct {
	Title, Unit        string
	Latest, Peak       string   // formatted values; Latest, if set, covers the last full minute
	Period, HalfPeriod string   // x-axis labels
	Ticks              []string // y-axis labels, from top to bottom
	Bars               []bar
}

// bar is one interval of a chart, in SVG coordinates. Title is its tooltip.
type bar struct {
	X, Y, Height int
	Title        string
}

// The plot area is 2*chartMinutes units wide and chartHeight units high, as the viewBox in page.html declares.
const (
	chartMinutes = 60
	chartHeight  = 100
)

const (
	unitRate    = "requests/s"
	unitLatency = "ms"
)

// series extracts one metric from the cluster's per-minute activity.
type series struct {
	title, unit string
	value       func(m *wire.Minute) float64
}

var activitySeries = []series{
	{"Request rate", unitRate, func(m *wire.Minute) float64 { return float64(m.Answered) / 60 }},
	{"Error rate", unitRate, func(m *wire.Minute) float64 { return float64(m.Refused) / 60 }},
	{"p99 request latency", unitLatency, func(m *wire.Minute) float64 { return float64(m.WithinUS) / 1000 }},
	{"p99 HSM latency", unitLatency, func(m *wire.Minute) float64 { return float64(m.TokenWithinUS) / 1000 }},
}

// clusterActivitySection charts the cluster's activity and states what is missing from it, so that a gap is not taken
// for an idle period. Each node counts in memory.
func clusterActivitySection(c *wire.Cluster, now time.Time) section {
	s := activitySection(c.Activity, now)
	s.Alerts = missingReportAlerts(c)

	var uptimes []time.Duration
	for _, m := range activeMembers(c) {
		if m.Process != nil {
			uptimes = append(uptimes, time.Duration(m.Process.UptimeSeconds)*time.Second)
		}
	}
	if len(uptimes) == 0 {
		return s
	}

	if slices.Min(uptimes) < chartMinutes*time.Minute {
		s.Text = []string{"A node started within this hour. Its operations are counted from then on."}
	}

	sinceLastMinute := now.Sub(now.Truncate(time.Minute))
	if slices.Max(uptimes) < sinceLastMinute {
		for i := range s.Charts {
			s.Charts[i].Latest = "no data"
		}
	}
	return s
}

// activitySection charts each series for the hour that ends at now.
func activitySection(minutes []wire.Minute, now time.Time) section {
	p := section{Title: "Cryptographic operations, last hour"}
	first := now.Truncate(time.Minute).Add(-(chartMinutes - 1) * time.Minute)
	for _, s := range activitySeries {
		p.Charts = append(p.Charts, s.chart(minutes, first))
	}
	return p
}

// chart plots the series for chartMinutes minutes, starting at the time first.
func (s *series) chart(minutes []wire.Minute, first time.Time) chart {
	var values [chartMinutes]float64
	var peak float64
	for i := range minutes {
		at, err := time.Parse(time.RFC3339, minutes[i].At)
		if slot := int(at.Sub(first) / time.Minute); err == nil && !at.Before(first) && slot < chartMinutes {
			values[slot] = s.value(&minutes[i])
			peak = max(peak, values[slot])
		}
	}
	top := axisLimit(peak)
	return chart{
		Title: s.title, Unit: s.unit, Latest: s.format(values[chartMinutes-2]), Peak: s.format(peak),
		Period: "60 min", HalfPeriod: "30 min", Ticks: axisTicks(top),
		Bars: bars(values[:], top, func(slot int) string {
			return timeCell(first.Add(time.Duration(slot)*time.Minute).Format(time.RFC3339)).Text + ": " + s.format(values[slot])
		}),
	}
}

func axisTicks(top float64) []string {
	return []string{formatMeasurement(top), formatMeasurement(top / 2), "0"}
}

// bars scales the non-zero values to a y-axis that ends at top.
func bars(values []float64, top float64, title func(slot int) string) (list []bar) {
	for slot, value := range values {
		if value != 0 {
			height := min(chartHeight, int(math.Ceil(chartHeight*value/top)))
			list = append(list, bar{X: 2 * slot, Y: chartHeight - height, Height: height, Title: title(slot)})
		}
	}
	return list
}

// format adds the unit to a value. The API reports a latency of 0 for a minute without requests.
func (s *series) format(value float64) string {
	if value == 0 && s.unit == unitLatency {
		return "no data"
	}
	return formatMeasurement(value) + " " + s.unit
}

// axisLimit returns the top of a chart's y-axis: the peak value rounded up to 1, 2 or 5 times a power of ten. It
// returns 1 for an empty chart.
func axisLimit(peak float64) float64 {
	if peak <= 0 {
		return 1
	}
	magnitude := math.Pow(10, math.Floor(math.Log10(peak)))
	for _, step := range []float64{1, 2, 5} {
		if peak <= step*magnitude {
			return step * magnitude
		}
	}
	return 10 * magnitude
}

// formatMeasurement rounds a value to three significant digits, or to an integer if it is 100 or more.
func formatMeasurement(value float64) string {
	if value >= 100 {
		return formatNumber(int64(math.Round(value)))
	}
	return strconv.FormatFloat(value, 'g', 3, 64)
}
