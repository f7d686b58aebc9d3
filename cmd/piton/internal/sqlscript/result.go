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

// Result is what statements have returned, ready to be written. The zero value is empty;
// set JSON before the first call of [Result.Add].
//
// As text, each row is a line with tabs between its columns, and NULL is \N; a tab, a line
// break and a backslash within a value are \t, \n, \r and \\. So mysqldump --tab and the
// text format of PostgreSQL's COPY have it, too. As JSON, all rows are one array of objects.
type Result struct {
	JSON bool

	text bytes.Buffer
	rows int
}

// String returns the rows of all calls of [Result.Add].
func (r *Result) String() string {
	if !r.JSON {
		return r.text.String()
	}
	return "[" + r.text.String() + "]\n"
}

// Add reads rows to their end; the caller closes them.
func (r *Result) Add(rows *sql.Rows) error {
	columns, err := rows.ColumnTypes()
	if err != nil {
		return err
	}
	names, err := r.names(columns)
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
			values[i] = plain(values[i], column.DatabaseTypeName())
		}
		if err := r.add(names, values); err != nil {
			return err
		}
	}
	return rows.Err()
}

// names returns the keys of the objects, each with its quotes.
func (r *Result) names(columns []*sql.ColumnType) ([]string, error) {
	names, seen := make([]string, len(columns)), map[string]bool{}
	for i, column := range columns {
		name := column.Name()
		if r.JSON && seen[name] {
			return nil, fmt.Errorf("two columns have the name %q; give one another name with AS", name)
		}
		seen[name] = true
		quoted, err := encode(name)
		if err != nil {
			return nil, err
		}
		names[i] = quoted
	}
	return names, nil
}

var escapes = strings.NewReplacer("\\", `\\`, "\t", `\t`, "\n", `\n`, "\r", `\r`)

func (r *Result) add(names []string, values []any) error {
	if !r.JSON {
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
		return nil
	}
	if r.rows++; r.rows > 1 {
		r.text.WriteByte(',')
	}
	r.text.WriteByte('{')
	for i, value := range values {
		if text, ok := value.(string); ok && !utf8.ValidString(text) {
			return fmt.Errorf("the value of %s is no text, which JSON cannot hold; select it as text, as encode(..., 'hex') or HEX(...)", names[i])
		}
		encoded, err := encode(value)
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

func encode(v any) (string, error) {
	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return strings.TrimSuffix(text.String(), "\n"), err
}

// plain turns what drivers return into nil, bool, string or a number, as databases
// write it.
func plain(v any, kind string) any {
	switch v := v.(type) {
	case []byte:
		return string(v)
	case float32:
		return number(v)
	case float64:
		if kind == "FLOAT4" {
			return number(float32(v))
		}
		return number(v)
	case time.Time:
		switch kind {
		case "DATE":
			return v.Format(time.DateOnly)
		case "TIMESTAMPTZ":
			return v.UTC().Format("2006-01-02 15:04:05.999999999Z07:00")
		}
		return v.Format("2006-01-02 15:04:05.999999999")
	}
	return v
}

// number has the digits that the value needs, and no more.
func number(v any) any {
	text, err := encode(v)
	if err != nil { // NaN, or infinite
		return fmt.Sprint(v)
	}
	return json.Number(text)
}
