package redismaster

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/framedb/framedb/internal/memory/resp"
)

// Library is a Redis function library. The names of the library and its functions include
// the version, so that clients of different versions can share a server. Raise the version
// whenever the behavior of its Lua code changes.
type Library struct {
	Name, Version string
	Script        string
	Functions     []Function
	// Table names the Lua table that has the Functions. Without it, they are locals of the Script.
	Table string
	// ReadOnly lists the functions that write nothing, and NeedMemory those that a full Redis
	// must refuse. No function that frees memory may be among the latter.
	ReadOnly, NeedMemory []Function
	// Refused converts the functions' error replies to final errors, and returns others unchanged.
	Refused func(error) error
}

// Function is the Lua name of a library's function.
type Function string

func (l *Library) registered() string { return l.Name + "_" + l.Version }

// NameOf returns the name of f for FCALL.
func (l *Library) NameOf(f Function) string { return "framedb_" + string(f) + "_" + l.Version }

// callback returns the Lua expression for f.
func (l *Library) callback(f Function) string {
	if l.Table == "" {
		return string(f)
	}
	return l.Table + "." + string(f)
}

func (l *Library) allowsOOM(f Function) bool { return !slices.Contains(l.NeedMemory, f) }

// Code returns the source for FUNCTION LOAD.
func (l *Library) Code() string {
	var b strings.Builder
	b.WriteString("#!lua name=" + l.registered() + "\n" + l.Script)
	for _, f := range l.Functions {
		flags := ""
		switch {
		case slices.Contains(l.ReadOnly, f):
			flags = "'no-writes'"
		case l.allowsOOM(f):
			flags = "'allow-oom'"
		}
		b.WriteString("redis.register_function{function_name='" + l.NameOf(f) + "', callback=" + l.callback(f) + ", flags={" + flags + "}}\n")
	}
	return b.String()
}

// evalCode returns f as an EVAL script, for a server that is too full to load the library.
func (l *Library) evalCode(f Function) string {
	return "#!lua flags=allow-oom\n" + l.Script + "return " + l.callback(f) + "(KEYS, ARGV)\n"
}

// Invoke calls f and loads the library if necessary. do sends the command: FCALL with a
// name, or EVAL with a script.
func (l *Library) Invoke(cn *Conn, f Function, do func(command, target string) (any, error)) (any, error) {
	answer, err := do("FCALL", l.NameOf(f))
	if resp.CodeOf(err) != "ERR" {
		return answer, l.Refused(err)
	}
	// The function was missing or replaced, though another client may have loaded it since.
	switch err := l.load(cn); {
	case resp.CodeOf(err) == "OOM" && l.allowsOOM(f):
		answer, err := do("EVAL", l.evalCode(f))
		return answer, l.Refused(err)
	case err != nil:
		return answer, err
	}
	answer, err = do("FCALL", l.NameOf(f))
	return answer, l.Refused(err)
}

// Prepare loads the library if f is missing, before a connection's first transaction that calls f.
// It calls f without arguments, which must have no effect. Prepare fails only if the connection
// fails. It ignores Redis's error replies, because the transaction may succeed without f.
func (l *Library) Prepare(cn *Conn, f Function) error {
	if cn.prepared == l {
		return nil
	}

	_, err := l.Invoke(cn, f, func(command, target string) (any, error) { return cn.Do(command, target, "0") })
	cn.ForgetSent()

	switch {
	case err == nil:
		cn.prepared = l
	case resp.CodeOf(err) == "" && !IsFinal(err):
		return err
	}
	return nil
}

// load loads the library unless the server already has it, with our code.
func (l *Library) load(cn *Conn) error {
	code, err := l.loaded(cn)
	if err != nil || code == l.Code() {
		return err
	}
	_, err = cn.Do("FUNCTION", "LOAD", "REPLACE", l.Code())
	return err
}

// loaded returns the code that the server has under the library's name, or "".
func (l *Library) loaded(cn *Conn) (string, error) {
	cn.Command("FUNCTION", "LIST", "LIBRARYNAME", l.registered(), "WITHCODE")
	if err := cn.Flush(); err != nil {
		return "", err
	}
	reply, err := cn.Reply(MaxReply)
	list, _ := reply.([]any)
	for _, entry := range list {
		fields, _ := entry.([]any)
		if at := slices.Index(fields, any("library_code")); at >= 0 && at+1 < len(fields) {
			code, _ := fields[at+1].(string)
			return code, err
		}
	}
	return "", err
}

// Repair restores the libraries that somebody has replaced. A call notices that only if its
// function fails.
func (c *Client) Repair(ctx context.Context, libraries ...*Library) error {
	return c.DoTracked(ctx, true, func(cn *Conn) error {
		for _, l := range libraries {
			code, err := l.loaded(cn)
			if err == nil && code != "" && code != l.Code() {
				c.log.Warn("restoring a Lua library that was replaced", "library", l.registered())
				err = l.load(cn)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// Call calls f and returns its reply. If repeatable is set, it retries after a lost reply.
func (c *Client) Call(ctx context.Context, l *Library, f Function, repeatable bool, keys, args []string) (any, error) {
	var reply any
	err := c.DoTracked(ctx, repeatable, func(cn *Conn) (err error) {
		reply, err = l.Invoke(cn, f, func(command, target string) (any, error) {
			cn.Begin(3 + len(keys) + len(args))
			cn.Arg(command)
			cn.Arg(target)
			cn.Arg(strconv.Itoa(len(keys)))
			for _, k := range keys {
				cn.Arg(k)
			}
			for _, a := range args {
				cn.Arg(a)
			}
			if err := cn.Flush(); err != nil {
				return nil, err
			}
			return cn.Reply(MaxReply)
		})
		return err
	})
	return reply, err
}
