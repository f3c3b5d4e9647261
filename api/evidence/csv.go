package evidence

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"cryptoserve/api/client"
)

// sheetRows is the maximum number of rows per CSV file, including the header. Spreadsheets drop rows beyond 1,048,576.
const sheetRows = 1_000_000

// csvTable is a CSV table, split into files of at most maxRows rows.
type csvTable struct {
	dir     exportDir
	name    string
	columns []string
	maxRows int // per file

	files  []string
	rows   int // in the current file
	total  int // in all files, excluding headers
	file   *outputFile
	writer *client.CSV
}

// createCSV starts a table, replacing any files left by an interrupted export.
func (x *exporter) createCSV(name string, columns ...string) (*csvTable, error) {
	t := &csvTable{dir: x.dir, name: name, columns: columns, maxRows: cmp.Or(x.sheetRows, sheetRows)}
	if err := t.remove(); err != nil {
		return t, err
	}
	return t, t.nextFile()
}

// newCSVStream returns a table that is written to w instead of files.
func newCSVStream(name string, w io.Writer, columns []string) *csvTable {
	t := &csvTable{name: name, maxRows: -1, writer: client.NewCSV(w)}
	t.writer.Write(columns...)
	return t
}

// csvName returns the name of a table's nth file, counting from 1.
func csvName(table string, number int) string {
	if number == 1 {
		return table + ".csv"
	}
	return fmt.Sprintf("%s-%d.csv", table, number)
}

// describe returns the table's entry for the report.
func (t *csvTable) describe(title, what string) packTable {
	return packTable{Name: t.name, Title: title, What: what, Files: t.files, Rows: t.total}
}

// remove removes all files of the table.
func (t *csvTable) remove() error {
	for number := 1; ; number++ {
		if err := t.dir.Remove(csvName(t.name, number)); errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

func (t *csvTable) write(cells ...string) error {
	if t.rows == t.maxRows {
		if err := t.nextFile(); err != nil {
			return err
		}
	}
	t.rows++
	t.total++
	t.writer.Write(cells...)
	return nil
}

func (t *csvTable) nextFile() error {
	if err := t.close(); err != nil {
		return err
	}
	name := csvName(t.name, len(t.files)+1)
	t.files = append(t.files, name)
	var err error
	if t.file, err = t.dir.create(name); err != nil {
		return err
	}
	t.writer, t.rows = client.NewCSV(t.file), 1
	t.writer.Write(t.columns...)
	return nil
}

func (t *csvTable) close() error {
	if t.writer == nil {
		return nil
	}
	err := t.writer.Flush()
	if t.file != nil {
		err = errors.Join(err, t.file.Close())
	}
	t.file, t.writer = nil, nil
	return err
}
