package evidence

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"cryptoserve/api/client"
)

// sheetRows is how many rows a file of CSV has at most, with their names: a spreadsheet shows 1,048,576 and leaves out the others.
const sheetRows = 1_000_000

// csvTable is a table in CSV, in as many files as it takes for a spreadsheet to show all rows.
type csvTable struct {
	dir     exportDir
	name    string
	columns []string
	maxRows int // rows of a file

	files  []string
	rows   int // of the last one
	total  int // rows of all, without their names
	file   *os.File
	writer *client.CSV
}

// createCSV begins a table, in the place of one of the same name that was interrupted.
func (x *exporter) createCSV(name string, columns ...string) (*csvTable, error) {
	t := &csvTable{dir: x.dir, name: name, columns: columns, maxRows: cmp.Or(x.sheetRows, sheetRows)}
	if err := t.remove(); err != nil {
		return t, err
	}
	return t, t.nextFile()
}

// fileName returns the name of the file with a number from 1 on.
func (t *csvTable) fileName(number int) string {
	if number == 1 {
		return t.name + ".csv"
	}
	return fmt.Sprintf("%s-%d.csv", t.name, number)
}

// remove removes all files of the table.
func (t *csvTable) remove() error {
	for number := 1; ; number++ {
		if err := t.dir.Remove(t.fileName(number)); errors.Is(err, fs.ErrNotExist) {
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
	name := t.fileName(len(t.files) + 1)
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
	if t.file == nil {
		return nil
	}
	err := errors.Join(t.writer.Flush(), t.file.Close())
	t.file = nil
	return err
}
