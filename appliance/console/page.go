package console

import (
	"encoding/base64"
	"html/template"
	"net/url"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
)

// page is the content that a view renders. /console/elements shows an example of each component.
type page struct {
	Title     string
	Parent    *link         // breadcrumb link
	Lead      string        // one-sentence introduction
	ManualURL string        // the section of the manual that explains the page
	Article   template.HTML // a page of the manual
	Alert     *alert
	Buttons   []link
	Tiles     []tile
	Checklist []checklistItem
	Sections  []section
	Wide      bool   // use the wide layout when signed out
	UTC       bool   // console.js leaves the times in UTC
	File      *file  // if set, sent instead of the page
	LiveURL   string // if set, console.js keeps loading the page from this URL
}

// file is a download.
type file struct {
	Name, Type string
	Body       []byte
}

// alert is a highlighted status message.
type alert struct {
	Level   string // good, notice, warn or bad
	Lines   []string
	Next    string // recommended next step
	Buttons []link
	Invalid []string // names of the form fields to mark
	// Override, if set, lets the user submit the form despite the alert. The form returns it in overrideField.
	Override string
}

// section is a panel on a page. Its non-empty fields are rendered in the order of declaration.
type section struct {
	Title    string
	Text     []string
	Alerts   []alert
	Facts    []fact
	Charts   []chart
	Filter   *filter
	Table    *table
	Fold     *fold
	Form     *formSpec
	Settings *settingsForm
	Code     *code
	Buttons  []link
}

// fold holds details that appear on request.
type fold struct {
	Summary string
	Lines   []string
}

// fact is a labeled value in a property list.
type fact struct {
	Name  string
	Value cell
}

// code is a block of text with a copy button. If File is set, it can also be downloaded under that name.
type code struct{ Label, Text, File string }

// DownloadURL returns the text as a data URL, so that the node need not keep a one-time secret for a second request.
func (c *code) DownloadURL() template.URL {
	return template.URL("data:application/octet-stream;base64," + base64.StdEncoding.EncodeToString([]byte(c.Text))) // #nosec G203 -- base64
}

// link points to a page or an operation.
type link struct {
	Text, URL string
	Primary   bool // the page's main action
	Danger    bool
}

// actionMenu is a row of buttons, followed by a menu of destructive actions.
type actionMenu struct{ Buttons, Folded []link }

// newActionMenu moves the destructive actions among links into a menu, if there are at least minimum of them.
func newActionMenu(minimum int, links []link) (m actionMenu) {
	for _, l := range links {
		if l.Danger {
			m.Folded = append(m.Folded, l)
		} else {
			m.Buttons = append(m.Buttons, l)
		}
	}

	if len(m.Folded) < minimum {
		return actionMenu{Buttons: links}
	}
	return m
}

// cell is a value in a table or property list. The fields that are set determine how it is rendered.
type cell struct {
	Text    string
	URL     string // link target
	Time    string // RFC 3339 timestamp
	State   string // badge level: good, notice, warn, bad or quiet
	Seconds bool   // display Time with seconds
	Note    string // secondary text on a line of its own
	Mono    bool
	Items   []cell // comma-separated values
	Buttons []link
}

func text(s string) cell { return cell{Text: s} }

// mono returns a monospace cell, for IDs, fingerprints and expressions.
func mono(s string) cell { return cell{Text: s, Mono: true} }

func countCell[N int | int64 | uint32 | uint64](n N) cell {
	return cell{Text: formatNumber(n)}
}

// timeCell shows an RFC 3339 time from the API.
func timeCell(at string) cell {
	t, err := time.Parse(time.RFC3339, at)
	if err != nil {
		return cell{Text: "–"}
	}
	return cell{Text: t.UTC().Format("2006-01-02 15:04") + " UTC", Time: at}
}

// preciseTimeCell is like timeCell but includes seconds.
func preciseTimeCell(at string) cell {
	t, err := time.Parse(time.RFC3339, at)
	if err != nil {
		return cell{Text: "–"}
	}
	return cell{Text: t.UTC().Format(time.DateTime) + " UTC", Time: at, Seconds: true}
}

// linkCell returns a cell that links to a console page.
func linkCell(name string, path ...string) cell { return cell{Text: name, URL: pageURL(path...)} }

// pageURL returns the URL of a console page. It escapes the path segments in place.
func pageURL(path ...string) string {
	for i, part := range path {
		path[i] = url.PathEscape(part)
	}
	return basePath + "/" + strings.Join(path, "/")
}

// stateLevels maps states to the levels that determine their color.
var stateLevels = map[string]string{
	"operational": "good", "active": "good", "healthy": "good", "done": "good", "executed": "good", "approved": "good",
	"pending": "warn", "waiting": "warn", "degraded": "warn", "suspended": "warn", "running": "warn",
	"requested": "warn", "expires soon": "warn",
	"failed": "bad", "compromised": "bad", "unreachable": "bad", "unhealthy": "bad", "sealed": "bad",
	"disabled": "bad", "departed": "bad", "rejected": "bad", "denied": "bad", "blocked": "bad",
}

// stateCell returns a status badge. The badge always includes text, so color is never the only indicator.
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

// listCell joins names with commas. If the list is empty, it shows the placeholder text none.
func listCell(names []string, none string) cell {
	if len(names) == 0 {
		return text(none)
	}
	return text(strings.Join(names, ", "))
}

// sizeCell shows a number of bytes in binary units.
func sizeCell(n int64) cell { return text(humanize.IBytes(uint64(max(n, 0)))) }
