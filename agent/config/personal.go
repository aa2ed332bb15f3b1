package config

import (
	"github.com/spf13/pflag"

	"github.com/framedb/framedb/internal/lib/personal"
)

// LoadPersonal returns the configuration of a personal agent. It reads no file and no variable: whichever
// program happens to start the agent must not decide how it serves the others.
//
// Errors: those of Load.
func LoadPersonal(home personal.Home) (Config, error) {
	c, err := Load(pflag.NewFlagSet("personal", pflag.ContinueOnError), []string{
		envPrefix + "DATA_DIR=" + string(home),
		envPrefix + "SOCKET=" + home.Socket(),
		envPrefix + "SOCKET_DIR=" + home.SocketDir(),
		envPrefix + "API_TOKENS_FILE=" + home.TokensFile(),
		envPrefix + "NODE_TAG=" + personal.Addr,

		// Each user of the machine gets other ports, and none of them is a well-known one.
		envPrefix + "ADVERTISE=127.0.0.1",
		envPrefix + "LISTEN=127.0.0.1:0",
		envPrefix + "REDIS_PORT=0",

		envPrefix + "STOP_PROCESSES_ON_EXIT=true",
	})

	c.Personal = true
	return c, err
}
