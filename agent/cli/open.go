package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"html"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/agentaddr"
	"github.com/framedb/framedb/internal/lib/personal"
)

func openCommand(a *command.App) *cobra.Command {
	var noBrowser bool
	cmd := &cobra.Command{
		Use:   "open",
		Short: "Print the address of the web UI, and open it",
		Long: `Print the address of the web UI, and open it in a browser.

It is the web UI of your personal agent, unless --addr, ` + client.EnvAddr + ` or ` + client.EnvSocket + `
names another. The printed address logs the browser in with your rights, so keep it to
yourself. That login lasts for 12 hours, and on your personal agent until it exits.
The browser is the program in BROWSER, or else xdg-open if there is a display.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.NamedOrPersonal().Run(func(ctx context.Context, s *command.Session, _ []string) error {
				return openPage(ctx, s, noBrowser)
			})(cmd, args)
		},
	}

	cmd.Flags().BoolVar(&noBrowser, "no-browser", false, "only print the address")
	return cmd
}

func openPage(ctx context.Context, s *command.Session, noBrowser bool) error {
	page, err := pageAddress(ctx, s)
	if err != nil {
		return err
	}

	secret, folder, err := loginOf(ctx, s)
	if err != nil {
		return err
	}

	if secret != "" {
		page += "#token=" + secret
	}
	if err := s.PrintLine(map[string]string{"url": page}, "%s", command.Printable(page)); err != nil || noBrowser {
		return err
	}

	forBrowser := page
	if secret != "" {
		forBrowser, err = writeRedirect(folder, page)
	}
	if err == nil {
		err = startBrowser(forBrowser)
	}

	if err != nil {
		s.Note("no browser was opened, because %v: open the address yourself", err)
	} else if forBrowser != page {
		s.Note("if your browser cannot read the file that it gets, as with Ubuntu's snaps, paste this address into it")
	}
	return nil
}

// pageAddress prefers the address in use, because a proxy or a tunnel may be the only way to the agent.
func pageAddress(ctx context.Context, s *command.Session) (string, error) {
	scheme := "http://"
	if os.Getenv(client.EnvCACert) != "" && !s.UsesPersonal() {
		scheme = "https://"
	}

	addr, _, _ := strings.Cut(agentaddr.Printable(s.ChosenAddr), ",")
	if s.UsesPersonal() || strings.HasPrefix(addr, "unix:") {
		member, err := memberForLogin(ctx, s.Client)
		if err != nil {
			return "", err
		}
		addr = member.Address
	}

	if !strings.Contains(addr, "://") {
		addr = scheme + addr
	}
	return strings.TrimSuffix(addr, "/") + "/", nil
}

// memberForLogin returns an agent that accepts the caller's login.
func memberForLogin(ctx context.Context, c *client.Client) (wire.Member, error) {
	status, err := c.Status(ctx)
	accepts := func(m wire.Member) bool { return m.Name == status.Node }

	// A narrow token may only list the agents, and its login works at each.
	if errors.Is(err, wire.ErrForbidden) {
		status.Members, err = c.Agents(ctx)
		accepts = func(m wire.Member) bool { return m.Alive }
	}
	if err != nil {
		return wire.Member{}, err
	}

	i := slices.IndexFunc(status.Members, accepts)
	if i < 0 {
		return wire.Member{}, wire.Errorf(wire.CodeUnavailable, "the agent does not know its own address yet: try again")
	}
	return status.Members[i], nil
}

// loginOf returns the secret that logs the caller's browser in, or "" if it needs none. folder is the user's own.
func loginOf(ctx context.Context, s *command.Session) (secret, folder string, err error) {
	if !s.UsesPersonal() {
		if cache, err := os.UserCacheDir(); err == nil {
			folder = filepath.Join(cache, "framedb")
		}
		login, err := s.Client.Login(ctx)
		return login.Value, folder, err
	}

	home, err := personal.FindHome()
	if err != nil {
		return "", "", err
	}
	secret, err = home.Token()
	return secret, string(home), err
}

// writeRedirect returns a private file that leads to a page. The browser gets the file, because all users
// can read a command line.
func writeRedirect(folder, page string) (file string, err error) {
	if folder == "" {
		return "", errors.New("HOME is not set")
	}
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return "", err
	}

	file = filepath.Join(folder, "open.html")
	redirect := fmt.Sprintf(`<!doctype html><meta http-equiv="refresh" content="0;url=%[1]s"><a href="%[1]s">Open FrameDB</a>`,
		html.EscapeString(page))
	return file, os.WriteFile(file, []byte(redirect), 0o600)
}

// startBrowser does not wait, because a browser that was not running yet ends only with its last window.
func startBrowser(target string) error {
	browser := os.Getenv("BROWSER")
	if browser == "" && os.Getenv("DISPLAY") == "" && os.Getenv("WAYLAND_DISPLAY") == "" {
		return errors.New("there is no display")
	}

	cmd := exec.Command(cmp.Or(browser, "xdg-open"), target)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return err
	}
	return cmd.Process.Release()
}
