package redisguard

import (
	"embed"
	"fmt"
	"strings"

	"github.com/pitonlock/piton/redis/internal/script"
)

// Codes that start a script's reply. Any other code means that the body failed; see epilogue.lua.
const (
	codeRejected int64 = 0 // the fence does not match the mark
	codeOK       int64 = 1
	codeInvalid  int64 = 3 // a command failed validation, so nothing ran
)

//go:embed *.lua
var luaFiles embed.FS

var (
	sealScript     = script.New(script.MustRead(luaFiles, "seal.lua"))
	readMarkScript = script.New(script.MustRead(luaFiles, "read_mark.lua"))
	commandsScript = withFenceCheck(script.MustRead(luaFiles, "commands.lua"))
)

// withFenceCheck returns a script that runs body only if the fence equals the mark. The prologue
// shares the body's first line, so line numbers in Lua errors match the caller's source.
func withFenceCheck(body string) script.Script {
	state := fmt.Sprintf("local piton = {remembered = %d} ", Remembered)
	prologue := strings.ReplaceAll(script.MustRead(luaFiles, "prologue.lua"), "\n", " ")
	return script.New(state + prologue + body + "\nend\n" + script.MustRead(luaFiles, "epilogue.lua"))
}
