package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/lib/pq"

	"cryptoserve/api/sdk"
	"cryptoserve/api/sdk/sqlcolumn"
)

// request is a line of input for -serve.
type request struct {
	Op     string         `json:"op"`
	ID     any            `json:"id"`
	Value  *string        `json:"value"`
	Others map[string]any `json:"others"`
	Phase  string         `json:"phase"`
}

type row struct {
	ID    any     `json:"id"`
	Value *string `json:"value"`
}

// service is an application that uses the column in one phase at a time.
type service struct {
	app    *sdk.App
	db     *sql.DB
	cfg    sqlcolumn.Config
	column *sqlcolumn.Column
}

// serve responds to requests until its input ends.
func (s *service) serve(ctx context.Context) error {
	out := json.NewEncoder(os.Stdout)
	in := json.NewDecoder(os.Stdin)
	in.UseNumber()
	in.DisallowUnknownFields()

	for {
		var r request
		if err := in.Decode(&r); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}

		rows, err := s.handle(ctx, &r)
		response := map[string]any{"rows": append([]row{}, rows...)}
		if err != nil {
			response = map[string]any{"error": err.Error()}
		}
		if err := out.Encode(response); err != nil {
			return err
		}
	}
}

func (s *service) handle(ctx context.Context, r *request) ([]row, error) {
	table := pq.QuoteIdentifier(s.cfg.Table)
	key := pq.QuoteIdentifier(s.cfg.Key)
	result := key + ", " + pq.QuoteIdentifier(s.cfg.Name)

	switch r.Op {
	case "deploy":
		return nil, s.deploy(r.Phase)

	case "insert":
		names, marks, args := s.written(ctx, r)
		if r.ID != nil {
			args = append(args, r.ID)
			names += ", " + key
			marks += fmt.Sprintf(", $%d", len(args))
		}
		return s.query(ctx, fmt.Sprintf("INSERT INTO %s (%s) VALUES (%s) RETURNING %s", table, names, marks, result), args...)

	case "update":
		names, marks, args := s.written(ctx, r)
		args = append(args, r.ID)
		return s.query(ctx, fmt.Sprintf("UPDATE %s SET (%s) = (SELECT %s) WHERE %s = $%d RETURNING %s",
			table, names, marks, key, len(args), result), args...)

	case "search":
		column, wanted := s.column.Search(ctx, r.Value)
		return s.query(ctx, fmt.Sprintf("SELECT %s FROM %s WHERE %s = $1 ORDER BY 1", result, table, column), wanted)

	case "read":
		if r.ID == nil {
			return s.query(ctx, fmt.Sprintf("SELECT %s FROM %s ORDER BY 1", result, table))
		}
		return s.query(ctx, fmt.Sprintf("SELECT %s FROM %s WHERE %s = $1", result, table, key), r.ID)

	default:
		return nil, fmt.Errorf("unknown op %q", r.Op)
	}
}

func (s *service) deploy(phase string) (err error) {
	if s.cfg.Phase, err = parsePhase(phase); err != nil {
		return err
	}
	s.column, err = sqlcolumn.New(s.app, s.cfg)
	return err
}

func parsePhase(name string) (sqlcolumn.Phase, error) {
	phase, ok := map[string]sqlcolumn.Phase{
		"search-plaintext": sqlcolumn.SearchPlaintext,
		"search-index":     sqlcolumn.SearchIndex,
		"accept-plaintext": sqlcolumn.AcceptPlaintext,
		"strict":           sqlcolumn.Strict,
	}[name]
	if !ok {
		return 0, fmt.Errorf("unknown phase %q", name)
	}
	return phase, nil
}

// written returns the columns that a request writes, their parameters and their values.
func (s *service) written(ctx context.Context, r *request) (names, marks string, args []any) {
	var nameList, markList []string
	add := func(name string, value any) {
		args = append(args, value)
		nameList = append(nameList, pq.QuoteIdentifier(name))
		markList = append(markList, fmt.Sprintf("$%d", len(args)))
	}

	add(s.cfg.Name, s.column.Value(ctx, r.Value))
	if s.cfg.IndexColumn != "" {
		add(s.cfg.IndexColumn, s.column.Index(ctx, r.Value))
	}
	if r.Op == "insert" {
		for name, value := range r.Others {
			add(name, value)
		}
	}
	return strings.Join(nameList, ", "), strings.Join(markList, ", "), args
}

func (s *service) query(ctx context.Context, statement string, args ...any) ([]row, error) {
	rows, err := s.db.QueryContext(ctx, statement, args...)
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }() // rows.Err reports failures

	var found []row
	for rows.Next() {
		var next row
		if err := rows.Scan(&next.ID, s.column.Into(ctx, &next.Value)); err != nil {
			return nil, err
		}
		if text, ok := next.ID.([]byte); ok {
			next.ID = string(text)
		}
		found = append(found, next)
	}
	return found, rows.Err()
}
