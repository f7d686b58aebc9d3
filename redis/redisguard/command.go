package redisguard

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// maxWords limits the length of a command, because Lua passes its words on the stack.
const maxWords = 4000

// Command is a Redis command for [Guard.Do]. Create one with [Cmd].
type Command struct {
	words []string
	keys  []string
	err   error
}

// Cmd builds a command, as in Cmd("SET", key, value). Arguments may be strings, []byte, integers
// or floats, up to 3,999 of them. Invalid arguments are reported by [Guard.Do].
//
// Cmd knows the key positions of common multi-key commands and otherwise treats the first argument
// as the only key. Use [Command.KeysAt] to override that.
func Cmd(name string, args ...any) Command {
	c := Command{words: make([]string, 1, 1+len(args))}
	c.words[0] = name
	for i, arg := range args {
		word, ok := formatArg(arg)
		if !ok {
			c.err = fmt.Errorf("argument %d is a %T; want a string, []byte, an integer or a float", i+1, arg)
			return c
		}
		c.words = append(c.words, word)
	}
	switch {
	case name == "":
		c.err = errors.New("the name is empty")
	case len(c.words) > maxWords:
		c.err = fmt.Errorf("%d words exceed the limit of %d; split the command", len(c.words), maxWords)
	}
	c.keys = keysOf(strings.ToUpper(name), c.words[1:])
	return c
}

// KeysAt returns a copy of c whose keys are the arguments at the given 1-based positions, as in
// Cmd("LMPOP", 2, a, b, "LEFT").KeysAt(2, 3).
func (c Command) KeysAt(positions ...int) Command {
	c.keys = nil
	for _, position := range positions {
		if c.err == nil && (position < 1 || position >= len(c.words)) {
			c.err = fmt.Errorf("key position %d is outside 1..%d", position, len(c.words)-1)
		}
		if c.err == nil {
			c.keys = append(c.keys, c.words[position])
		}
	}
	return c
}

// keysOf returns the arguments that are keys. commands.lua verifies the result on the server.
func keysOf(name string, args []string) []string {
	first := func(n int) []string { return slices.Clone(args[:min(n, len(args))]) }
	switch name {
	case "PUBLISH", "PING", "ECHO", "TIME":
		return nil
	case "DEL", "UNLINK", "EXISTS", "TOUCH", "MGET", "PFCOUNT", "PFMERGE",
		"SDIFF", "SINTER", "SUNION", "SDIFFSTORE", "SINTERSTORE", "SUNIONSTORE":
		return slices.Clone(args)
	case "MSET", "MSETNX":
		var keys []string
		for pair := range slices.Chunk(args, 2) {
			keys = append(keys, pair[0])
		}
		return keys
	case "COPY", "RENAME", "RENAMENX", "SMOVE", "LMOVE", "RPOPLPUSH", "LCS", "ZRANGESTORE", "GEOSEARCHSTORE":
		return first(2)
	case "BITOP":
		if len(args) > 1 {
			return slices.Clone(args[1:])
		}
	case "ZUNIONSTORE", "ZINTERSTORE", "ZDIFFSTORE":
		if len(args) > 1 {
			if n, err := strconv.Atoi(args[1]); err == nil && n > 0 && 2+n <= len(args) {
				return append(first(1), args[2:2+n]...)
			}
		}
	}
	return first(1)
}

func formatArg(arg any) (string, bool) {
	switch a := arg.(type) {
	case string:
		return a, true
	case []byte:
		return string(a), true
	case float32:
		return strconv.FormatFloat(float64(a), 'f', -1, 32), true
	case float64:
		return strconv.FormatFloat(a, 'f', -1, 64), true
	case int, int8, int16, int32, int64, uint, uint8, uint16, uint32, uint64:
		return fmt.Sprint(a), true
	}
	return "", false
}
