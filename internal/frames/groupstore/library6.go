package groupstore

import _ "embed"

// Library6 is the Lua library that the oldest Go writers call in their transaction. Clients of
// that version never replace a library, so agents load all of it.
//
//go:embed library6.lua
var Library6 string
