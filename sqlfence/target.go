package sqlfence

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// target is a resolved table. Names are unquoted unless noted.
type target struct {
	key         string // primary key in piton_fences: schema.table, or table on SQLite
	schema      string
	table       string
	quoted      string   // the qualified name, quoted
	columns     []string // MySQL and SQLite only
	pitonSchema string   // the schema of Piton's tables, quoted
	searchPath  string   // PostgreSQL only: resolves names in the lock expression
}

// triggerPrefix names the fence's triggers and function. A hash is a valid identifier whatever the
// table is called.
func (t target) triggerPrefix() string {
	sum := sha256.Sum256([]byte(t.key))
	return "piton_fence_" + hex.EncodeToString(sum[:6])
}

// selectList returns "row.c AS c, ..." for the columns that the lock expression mentions. Leaving
// out the others lets them be renamed or dropped without breaking the triggers.
func (t target) selectList(row, lock string, quote func(string) string) string {
	var items []string
	for _, column := range t.columns {
		name := quote(column)
		word := regexp.QuoteMeta(name[1 : len(name)-1])
		if regexp.MustCompile(`(?i)(^|[^\pL\pN_])` + word + `($|[^\pL\pN_])`).MatchString(lock) {
			items = append(items, row+"."+name+" AS "+name)
		}
	}
	if items == nil {
		return "1 AS piton_one"
	}
	return strings.Join(items, ", ")
}

// findFence resolves a table that has a fence. If the table was dropped or renamed, name may be
// the fence's key.
func (f *Fences) findFence(ctx context.Context, name string) (target, error) {
	fences, err := f.Status(ctx)
	if err != nil {
		return target{}, err
	}
	hasFence := func(key string) bool {
		return slices.ContainsFunc(fences, func(s Status) bool { return s.Fence.Table == key })
	}
	t, err := f.dialect.findTable(ctx, f.db, name)
	switch {
	case err == nil && hasFence(t.key):
	case hasFence(name):
		t = target{key: name}
	case err != nil:
		return target{}, fmt.Errorf("sqlfence: %w", err)
	default:
		return target{}, fmt.Errorf("%w: %s", ErrNoFence, t.key)
	}
	if t.pitonSchema, err = f.dialect.pitonSchema(ctx, f.db); err != nil {
		return target{}, fmt.Errorf("sqlfence: %w", err)
	}
	return t, nil
}
