package console

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// page is what a view shows. Its parts are the whole design language; the page "elements" shows each of them.
type page struct {
	Title    string
	Parent   *link  // the page that it belongs to
	Lead     string // what the page is about, in a sentence
	Alert    *alert
	Buttons  []link
	Sections []section
	Wide     bool  // more than a form for strangers
	File     *file // is sent instead of all else
}

// file is what a browser saves.
type file struct {
	Name, Type string
	Body       []byte
}

// alert is what must be seen first.
type alert struct {
	Level   string // good, notice, warn or bad
	Lines   []string
	Next    string // what to do
	Buttons []link
}

// section is one section of a page. It has what is set, in this order.
type section struct {
	Title   string
	Text    []string
	Alerts  []alert
	Facts   []fact
	Charts  []chart
	Filter  *filter
	Table   *table
	Form    *formSpec
	Code    *code
	Buttons []link
}

// fact is a name with its value.
type fact struct {
	Name  string
	Value cell
}

// table lists things. Empty says what belongs here and how it comes.
type table struct {
	Columns []string
	Rows    [][]cell
	Empty   string
	NextURL string // address of what follows
}

// filter searches in a list, on the server.
type filter struct{ Label, Value string }

// code is a text to copy.
type code struct{ Label, Text string }

// link leads to a page or an act.
type link struct {
	Text, URL string
	Primary   bool // the usual next act of the page
	Danger    bool
}

// cell is one value, shown by its kind.
type cell struct {
	Text    string
	URL     string // address
	Time    string // a time, RFC 3339
	State   string // level of a state: good, notice, warn, bad or quiet
	Mono    bool
	Buttons []link
}

func text(s string) cell { return cell{Text: s} }

// mono is for what is compared or copied: ids, fingerprints, expressions.
func mono(s string) cell { return cell{Text: s, Mono: true} }

func countCell[N int | int64 | uint32 | uint64](n N) cell {
	return cell{Text: groupDigits(fmt.Sprint(n))}
}

// timeCell shows an RFC 3339 time from the API.
func timeCell(at string) cell {
	t, err := time.Parse(time.RFC3339, at)
	if err != nil {
		return cell{Text: "–"}
	}
	return cell{Text: t.UTC().Format("2006-01-02 15:04") + " UTC", Time: at}
}

// linkCell links to a resource by its name.
func linkCell(name string, path ...string) cell { return cell{Text: name, URL: pageURL(path...)} }

// pageURL returns the address of a page.
func pageURL(path ...string) string {
	for i, part := range path {
		path[i] = url.PathEscape(part)
	}
	return basePath + "/" + strings.Join(path, "/")
}

// stateLevels maps states to the levels that determine their color.
var stateLevels = map[string]string{
	"operational": "good", "active": "good", "healthy": "good", "done": "good", "executed": "good", "approved": "good", "leads": "good",
	"pending": "warn", "waiting": "warn", "degraded": "warn", "suspended": "warn", "running": "warn", "ends soon": "warn",
	"failed": "bad", "compromised": "bad", "unreachable": "bad", "unhealthy": "bad", "sealed": "bad",
	"disabled": "bad", "rejected": "bad", "denied": "bad",
}

// stateCell is a state in its colour and in words, so that nobody needs the colour.
func stateCell(s string) cell {
	level := stateLevels[s]
	if level == "" {
		level = "quiet"
	}
	return cell{Text: s, State: level}
}

func boolCell(b bool) cell {
	if b {
		return text("yes")
	}
	return text("no")
}

// listCell joins names, or says that there are none.
func listCell(names []string, none string) cell {
	if len(names) == 0 {
		return text(none)
	}
	return text(strings.Join(names, ", "))
}

// sizeCell shows a number of bytes in binary units.
func sizeCell(n int64) cell {
	const unit = 1024
	value, units := float64(n), []string{"B", "KiB", "MiB", "GiB", "TiB"}
	i := 0
	for ; value >= unit && i < len(units)-1; i++ {
		value /= unit
	}
	if i == 0 {
		return text(strconv.FormatInt(n, 10) + " B")
	}
	return text(fmt.Sprintf("%.1f %s", value, units[i]))
}
