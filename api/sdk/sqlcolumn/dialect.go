package sqlcolumn

import (
	"fmt"
	"strings"
)

// Dialect selects the syntax of the statements that Rewrap, CountVersions and Transact generate.
type Dialect int

const (
	// PostgreSQL quotes identifiers with double quotes and numbers parameters as $1. SQLite has the same syntax.
	PostgreSQL Dialect = iota
	// MySQL quotes identifiers with backticks and marks its parameters with a question mark.
	MySQL
)

func (d Dialect) quote(identifier string) string {
	mark := `"`
	if d == MySQL {
		mark = "`"
	}
	return mark + strings.ReplaceAll(identifier, mark, mark+mark) + mark
}

func (d Dialect) parameter(n int) string {
	if d == MySQL {
		return "?"
	}
	return fmt.Sprintf("$%d", n)
}

// dependsOnTimeZone reports whether a column of the named type returns its values in the session's time zone.
func (d Dialect) dependsOnTimeZone(typeName string) bool {
	return typeName == "TIMESTAMPTZ" || d == MySQL && typeName == "TIMESTAMP"
}

// identifiers returns the quoted names of the table, its key column and the encrypted column.
func (c *Column) identifiers(d Dialect, schema, keyName string) (table, key, value string) {
	table = d.quote(c.cfg.Table)
	// SQLite treats an unknown quoted name as a string unless the name is qualified.
	key, value = table+"."+d.quote(keyName), table+"."+d.quote(c.cfg.Name)
	if schema != "" {
		table = d.quote(schema) + "." + table
	}
	return table, key, value
}
