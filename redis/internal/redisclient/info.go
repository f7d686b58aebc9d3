package redisclient

import (
	"context"
	"slices"
	"strings"
	"sync"
)

// Info returns the fields in the given INFO sections of one server.
func Info(ctx context.Context, do DoFunc, sections ...string) (map[string]string, error) {
	fields := map[string]string{}
	for _, section := range sections { // before Redis 7, INFO takes only one section
		reply, err := do(ctx, "INFO", section)
		if err != nil {
			return nil, err
		}
		text, _ := reply.(string)
		for line := range strings.Lines(text) {
			if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
				fields[name] = value
			}
		}
	}
	return fields, nil
}

// InfoValues returns the distinct values of an INFO field across all primaries, sorted.
func InfoValues(ctx context.Context, c Client, section, field string) ([]string, error) {
	var mu sync.Mutex
	var values []string
	err := c.EachPrimary(ctx, func(ctx context.Context, do DoFunc) error {
		fields, err := Info(ctx, do, section)
		if value, ok := fields[field]; ok {
			mu.Lock()
			defer mu.Unlock()
			values = append(values, value)
		}
		return err
	})
	slices.Sort(values)
	return slices.Compact(values), err
}
