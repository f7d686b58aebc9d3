package sqlscript

import (
	"bytes"
	"database/sql"
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"
)

// A Result buffers the output of a script.
//
// The text format is that of PostgreSQL's COPY: one row per line, tabs between columns, \N for
// NULL, and the escapes \t, \n, \r and \\. The JSON format is one array of objects.
type Result struct {
	// JSON selects the format. Set it before running the script.
	JSON bool
	// ImplicitCommit is the position of the last statement that may have committed the work up to
	// that point, as DDL does on MySQL. It is empty if there was none.
	ImplicitCommit string

	text bytes.Buffer
}

// String returns the formatted rows of all statements.
func (r *Result) String() string {
	if !r.JSON {
		return r.text.String()
	}
	return "[" + r.text.String() + "]\n"
}

// addRows formats the current result set of rows.
func (r *Result) addRows(rows *sql.Rows) error {
	columns, err := rows.ColumnTypes()
	if err != nil {
		return err
	}
	names, err := r.quotedNames(columns)
	if err != nil {
		return err
	}
	values, dest := make([]any, len(columns)), make([]any, len(columns))
	for i := range values {
		dest[i] = &values[i]
	}
	for rows.Next() {
		if err := rows.Scan(dest...); err != nil {
			return err
		}
		for i, column := range columns {
			values[i] = normalize(values[i], column.DatabaseTypeName())
		}
		if !r.JSON {
			r.addTextRow(values)
		} else if err := r.addJSONRow(names, values); err != nil {
			return err
		}
	}
	return rows.Err()
}

// quotedNames returns the column names as JSON keys.
func (r *Result) quotedNames(columns []*sql.ColumnType) ([]string, error) {
	names, seen := make([]string, len(columns)), map[string]bool{}
	for i, column := range columns {
		name := column.Name()
		if r.JSON && seen[name] {
			return nil, fmt.Errorf("duplicate column name %q; rename one with AS", name)
		}
		seen[name] = true
		quoted, err := encodeJSON(name)
		if err != nil {
			return nil, err
		}
		names[i] = quoted
	}
	return names, nil
}

var escapes = strings.NewReplacer("\\", `\\`, "\t", `\t`, "\n", `\n`, "\r", `\r`)

func (r *Result) addTextRow(values []any) {
	for i, value := range values {
		if i > 0 {
			r.text.WriteByte('\t')
		}
		if value == nil {
			r.text.WriteString(`\N`)
		} else {
			r.text.WriteString(escapes.Replace(fmt.Sprint(value)))
		}
	}
	r.text.WriteByte('\n')
}

// addJSONRow writes the object by hand to preserve the order of the columns.
func (r *Result) addJSONRow(names []string, values []any) error {
	if r.text.Len() > 0 {
		r.text.WriteByte(',')
	}
	r.text.WriteByte('{')
	for i, value := range values {
		if text, ok := value.(string); ok && !utf8.ValidString(text) {
			return fmt.Errorf("column %s is not valid UTF-8; select it as hex for JSON", names[i])
		}
		encoded, err := encodeJSON(value)
		if err != nil {
			return err
		}
		if i > 0 {
			r.text.WriteByte(',')
		}
		r.text.WriteString(names[i] + ":" + encoded)
	}
	r.text.WriteByte('}')
	return nil
}

func encodeJSON(v any) (string, error) {
	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return strings.TrimSuffix(text.String(), "\n"), err
}

// normalize converts a driver value to nil, a bool, a string or a number, formatted as the
// database would print it.
func normalize(v any, dbType string) any {
	switch v := v.(type) {
	case []byte:
		return string(v)
	case float32:
		return shortestFloat(v)
	case float64:
		if dbType == "FLOAT4" {
			return shortestFloat(float32(v))
		}
		return shortestFloat(v)
	case time.Time:
		switch dbType {
		case "DATE":
			return v.Format(time.DateOnly)
		case "TIMESTAMPTZ":
			return v.UTC().Format("2006-01-02 15:04:05.999999999Z07:00")
		}
		return v.Format("2006-01-02 15:04:05.999999999")
	}
	return v
}

// shortestFloat formats a float with the fewest digits that identify it.
func shortestFloat(v any) any {
	text, err := encodeJSON(v)
	if err != nil { // NaN or infinity
		return fmt.Sprint(v)
	}
	return json.Number(text)
}
