package console

import (
	"math"
	"time"

	"cryptoserve/api/wire"
)

// chart shows a number over the last hour, with a bar for each minute. Summary says the same to those who do not see it.
type chart struct {
	Title, Summary string
	Bars           []bar
}

// bar is one minute. Charts are chartHeight high and twice as wide as an hour has minutes.
type bar struct {
	X, Y, Height int
	Title        string
}

const (
	chartMinutes = 60
	chartHeight  = 40
)

// series is a number of each minute.
type series struct {
	title  string
	value  func(m *wire.Minute) int64
	format func(n int64) string
	sums   bool // the hour is told by the sum, else by the highest
}

var activitySeries = []series{
	{"Calls with data", func(m *wire.Minute) int64 { return int64(m.Answered) }, formatNumber, true},
	{"Refused calls", func(m *wire.Minute) int64 { return int64(m.Refused) }, formatNumber, true},
	{"99 of 100 answers within", func(m *wire.Minute) int64 { return m.WithinUS }, formatMicroseconds, false},
	{"99 of 100 calls of the token within", func(m *wire.Minute) int64 { return m.TokenWithinUS }, formatMicroseconds, false},
}

// activitySection has a chart for each series, up to now.
func activitySection(minutes []wire.Minute, now time.Time) section {
	p := section{Title: "The last hour"}
	first := now.Truncate(time.Minute).Add(-(chartMinutes - 1) * time.Minute)
	for _, s := range activitySeries {
		p.Charts = append(p.Charts, s.chart(minutes, first))
	}
	return p
}

func (s *series) chart(minutes []wire.Minute, first time.Time) chart {
	c := chart{Title: s.title}
	var highest, sum int64
	for i := range minutes {
		highest, sum = max(highest, s.value(&minutes[i])), sum+s.value(&minutes[i])
	}
	for i := range minutes {
		at, err := time.Parse(time.RFC3339, minutes[i].At)
		n := s.value(&minutes[i])
		slot := int(at.Sub(first) / time.Minute)
		if err != nil || n == 0 || slot < 0 || slot >= chartMinutes {
			continue
		}
		height := int(math.Ceil(chartHeight * float64(n) / float64(highest)))
		c.Bars = append(c.Bars, bar{X: 2 * slot, Y: chartHeight - height, Height: height, Title: at.UTC().Format("15:04") + " UTC: " + s.format(n)})
	}
	if s.sums {
		c.Summary = s.format(sum)
	} else {
		c.Summary = s.format(highest)
	}
	return c
}
