package resp

import (
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// SplitLogin splits a login of the form "framedb-app <password>" and ignores any text
// after the password. Any other login is the default user's password; user is then empty.
func SplitLogin(login string) (user, password string) {
	if words := strings.Fields(login); len(words) > 1 && words[0] == wire.AppUser {
		return words[0], words[1]
	}
	return "", login
}

// Login authenticates and runs further commands in one round trip. It skips AUTH if the
// password is empty.
//
// If the server rejects a command, Login returns the first [Error] along with the other
// replies.
func (c *Conn) Login(password string, commands ...[]string) ([]any, error) {
	if user, secret := SplitLogin(password); user != "" {
		c.Command("AUTH", user, secret)
	} else if password != "" {
		c.Command("AUTH", password)
	}
	for _, cmd := range commands {
		c.Command(cmd...)
	}
	if err := c.Flush(); err != nil {
		return nil, err
	}
	var refused error
	read := func() (any, error) {
		reply, err := c.Reply(maxText)
		if CodeOf(err) == "" {
			return reply, err
		}
		if refused == nil {
			refused = err
		}
		return nil, nil
	}
	if password != "" {
		if _, err := read(); err != nil {
			return nil, err
		}
	}
	replies := make([]any, len(commands))
	for i := range commands {
		reply, err := read()
		if err != nil {
			return nil, err
		}
		replies[i] = reply
	}
	return replies, refused
}

// Map converts a flat list of names and values to a map, skipping non-strings.
func Map(reply any) map[string]string {
	list, _ := reply.([]any)
	m := make(map[string]string, len(list)/2)
	for i := 0; i+1 < len(list); i += 2 {
		name, ok := list[i].(string)
		value, ok2 := list[i+1].(string)
		if ok && ok2 {
			m[name] = value
		}
	}
	return m
}

// Role parses the reply to ROLE.
func Role(reply any) wire.Role {
	list, _ := reply.([]any)
	if len(list) == 0 {
		return wire.RoleUnknown
	}
	switch list[0] {
	case "master":
		return wire.RoleMaster
	case "slave":
		return wire.RoleReplica
	}
	return wire.RoleUnknown
}
